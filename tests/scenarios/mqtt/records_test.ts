/** Records that no broker has written, as a restored or changed stream can have them. */
import assert from "node:assert/strict";
import { decodeRecord, encodeRecord, RecordInvalid } from "../../../src/server/mqtt/records.ts";
import { siteTest } from "../../support/mqtt/mqtt_site.ts";
import { PERSISTENT } from "../../support/mqtt/mqtt_wire.ts";

const BROKER = "$MQTT_broker";
const attempt = { id: "t.1", after: 3, imported: { [-5]: 7 } };
const OPTIONAL = ["attempt", "imported", "denied", "replaces", "lifetime"];

/** By subject. */
const VALID = {
  "s.1": { clientId: "a", node: "n", token: "t", expiry: 1, closedAt: 0, isPresent: true, sent: 0 },
  "f.1": {
    ...{ filter: "a", qos: 1, noLocal: false, retainAsPublished: false, retainHandling: 0, identifier: 0 },
    ...{ denied: ["a"], request: "r" },
  },
  "i.1": { id: 1, attempt },
  m: { count: 1 },
  "q.1": { qos: 1, retain: false, identifiers: [1], shared: "" },
  w: { clientId: "a", token: "t", delay: 0, attempt, replaces: 1, lifetime: 1 },
  x: { voids: 1 },
};

/** Yields copies in which one value, at any depth, has another type or is missing. */
function* damaged(fields: object, isRequired = true): Iterable<object> {
  for (const [name, value] of Object.entries(fields)) {
    const others: unknown[] = [null, typeof value === "string" ? 1 : "1"];
    if (isRequired && !OPTIONAL.includes(name)) others.push(undefined);
    if (typeof value === "object") others.push(...damaged(value, name === "attempt"));
    for (const other of others) yield Object.assign(structuredClone(fields), { [name]: other });
  }
}

Deno.test("each field of each record is checked", () => {
  for (const [subject, fields] of Object.entries(VALID)) {
    assert.deepEqual(decodeRecord(1, subject, encodeRecord(fields)).fields, fields);
    for (const each of damaged(fields)) {
      assert.throws(() => decodeRecord(1, subject, encodeRecord(each)), RecordInvalid, JSON.stringify(each));
    }
  }
  for (const after of [-1, 0.5, 1e300]) {
    for (const each of [{ ...attempt, after }, { ...attempt, imported: { 1: after } }]) {
      assert.throws(() => decodeRecord(1, "i.1", encodeRecord({ id: 1, attempt: each })), /"attempt"/);
    }
  }
});

Deno.test("a record's frame and message are checked", () => {
  const framed = (json: string) => Uint8Array.from([0, 0, 0, json.length, ...new TextEncoder().encode(json)]);
  assert.equal(decodeRecord(1, "r.a", framed('[{},["a",1,true,null,0]]')).message?.subject, "a");
  const messages = [
    "[]",
    "null",
    '["a",3,true,null,0]',
    '["a",1,1,null,0]',
    '["a",1,true,-1,0]',
    '["a",1,true,null,9]',
  ];
  const records = [new Uint8Array(2), framed("["), framed("1"), ...messages.map((each) => framed(`[{},${each}]`))];
  for (const record of records) assert.throws(() => decodeRecord(1, "r.a", record), RecordInvalid);
});

siteTest("an invalid record stops only its account's MQTT, until it is deleted as the log says", {
  config: `accounts {
    A { jetstream: enabled, users: [{ user: a, password: a }] }
    B { jetstream: enabled, users: [{ user: b, password: b }] }
  }`,
}, async (site) => {
  const node = site.nodes[0]!;
  const login = { username: "a", password: "a", ...PERSISTENT };
  await (await site.connect("a", login)).disconnect();
  const nats = await node.nats({ user: "a", pass: "a" });
  const { config } = await nats.api(`STREAM.INFO.${BROKER}`);
  await nats.api(`STREAM.UPDATE.${BROKER}`, { ...config, subjects: ["i.*"] });
  await nats.subscribe("ack");
  const record = encodeRecord({ id: 1, attempt: { ...attempt, imported: { 1: "x" } } });
  await nats.publish("i.1", new TextDecoder().decode(record), { reply: "ack" });
  const { seq } = JSON.parse((await nats.next("ack")).payload);
  await site.sleep(15_000);
  const text = new RegExp(`message ${seq} is not a valid record \\(its "attempt" is .*\\): delete it`);
  assert.ok(node.log.count(text) > 0);
  assert.match((await node.tryConnect("a", login)).connack.properties?.reasonString ?? "", text);
  assert.equal(await (await site.connect("b", { username: "b", password: "b" })).publish("a", "1", 2), 0);
  await nats.api(`STREAM.MSG.DELETE.${BROKER}`, { seq, no_erase: true });
  await site.sleep(2_000);
  assert.ok((await site.connect("a", login)).connack.sessionPresent);
});
