/** Requests are decoded as Go decodes them. */
import assert from "node:assert/strict";
import { standalone, virtualTest } from "./virtual_jetstream.ts";

const ORDERS = { name: "S", subjects: ["s.*"], allow_direct: true };

virtualTest("a body of null has no options", standalone, async ({ client }) => {
  await client.createStream(ORDERS);
  await client.api("CONSUMER.CREATE.S.c", { stream_name: "S", config: { durable_name: "c" } });
  const subjects = ["INFO", "STREAM.INFO.S", "STREAM.NAMES", "STREAM.LIST", "CONSUMER.NAMES.S", "CONSUMER.LIST.S"];
  for (const subject of [...subjects, "CONSUMER.PAUSE.S.c", "CONSUMER.RESET.S.c", "STREAM.PURGE.S"]) {
    assert.equal((await client.api(subject, " null ")).error, undefined, subject);
  }
  assert.equal((await client.api("STREAM.INFO.NONE", "null")).error.err_code, 10059);
  assert.equal((await client.api("STREAM.MSG.GET.S", "null")).error.err_code, 10003);
  assert.equal((await client.request("$JS.API.DIRECT.GET.S", "null"))?.status, "408 Empty Request");
});

virtualTest("keys match in any case, and may be repeated", standalone, async ({ client, clock }) => {
  const { config } = await client.api(
    "STREAM.CREATE.S",
    '{"Name":"S","SUBJECTS":["s.*"],"max_msgs":9,"Max_Msgs":null,"Metadata":{"Key":null},"Republish":{"Dest":"r.>"},' +
      '"republish":{"src":"s.>"}}',
  );
  assert.deepEqual([config.max_msgs, config.metadata.Key, config.republish], [9, "", { src: "s.>", dest: "r.>" }]);
  for (const subject of ["s.a", "s.b", "s.b", "s.b"]) await client.json(subject);
  assert.equal((await client.api("STREAM.PURGE.S", { Filter: "s.b", KEEP: 2 })).purged, 1);
  const consumer = { Durable_Name: "c", NAME: "c", Ack_Policy: "explicit", Filter_Subject: "s.b" };
  assert.equal((await client.api("CONSUMER.CREATE.S.c.s.b", { Stream_Name: "S", Config: consumer })).num_pending, 2);
  const deliveries = client.send("$JS.API.CONSUMER.MSG.NEXT.S.c", { Batch: 3 });
  await clock.advance(10);
  client.publish(deliveries[1]!.reply, '-NAK {"Delay":1000000000}');
  await clock.advance(900);
  assert.equal(deliveries.length, 2);
  await clock.advance(200);
  assert.equal(deliveries.length, 3);
});

virtualTest("a second spelling cannot evade the filter in the request's subject", standalone, async ({ client }) => {
  await client.createStream(ORDERS);
  for (const more of ['"Filter_Subject":"s.b"', '"FILTER_SUBJECTS":["s.b"]', '"filter_ſubject":""']) {
    const body = `{"stream_name":"S","config":{"filter_subject":"s.a"},"Config":{${more}}}`;
    assert.ok([10131, 10137].includes((await client.api("CONSUMER.CREATE.S.c.s.a", body)).error?.err_code), more);
  }
});

const WITH_UNKNOWN_FIELDS = [
  ["STREAM.CREATE.A", { name: "A", maxMessages: 1 }],
  ["STREAM.UPDATE.S", { ...ORDERS, maxMessages: 1 }],
  ["STREAM.CREATE.M", { name: "M", mirror: { name: "S", maxMessages: 1 } }],
  ["STREAM.RESTORE.R", { config: { name: "R", maxMessages: 1 } }],
  ["CONSUMER.CREATE.S.a", { stream_name: "S", config: { name: "a", maxMessages: 1 } }],
  ["CONSUMER.CREATE.S.b", { stream_name: "S", config: { name: "b" }, maxMessages: 1 }],
  ["STREAM.PURGE.S", { maxMessages: 1 }],
] as const;

virtualTest("unknown fields are refused by name", standalone, async ({ client }) => {
  await client.createStream(ORDERS);
  for (const [subject, body] of WITH_UNKNOWN_FIELDS) {
    assert.match((await client.api(subject, body)).error.description, /"maxMessages"/, subject);
  }
});

virtualTest(
  "with strict: false, unknown fields are ignored",
  () => standalone("jetstream { strict: false }"),
  async ({ client }) => {
    await client.createStream(ORDERS);
    for (const [subject, body] of WITH_UNKNOWN_FIELDS) {
      assert.equal((await client.api(subject, body)).error, undefined, subject);
    }
  },
);
