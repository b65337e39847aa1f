/** Streams whose messages come from other accounts, or go there. */
import assert from "node:assert/strict";
import { eventually } from "../../support/deadline.ts";
import { scenario } from "../../support/scenario.ts";
import { serverInProcess } from "../../support/server_in_process.ts";
import type { Json } from "../jetstream_api/virtual_jetstream.ts";
import { account, accounts, Tenant } from "./support.ts";

/** The accounts that own a work queue `Q`, and the only filter that each exports. */
const FILTERS = new Map([["north", "Q.public"], ["south", "Q.*"]]);

scenario("a stream sources two accounts that each export consumers for one filter", async (fixture) => {
  const exporters = [...FILTERS].map(([name, filter]) =>
    account(
      name,
      "enabled",
      `exports: [{ service: "$JS.API.CONSUMER.CREATE.Q.*.${filter}" }, { service: "$JS.FC.>" }, { stream: "to.${name}.>" }]`,
    )
  );
  const imports = [...FILTERS].flatMap(([name, filter]) => [
    `{ service: { account: ${name}, subject: "$JS.API.CONSUMER.CREATE.Q.*.${filter}" }, to: "${name}.CONSUMER.CREATE.Q.*.${filter}" }`,
    `{ service: { account: ${name}, subject: "$JS.FC.>" } }`,
    `{ stream: { account: ${name}, subject: "to.${name}.>" } }`,
  ]);
  const { server } = await serverInProcess(
    fixture,
    accounts(account("office", "enabled", `imports: [${imports.join(", ")}]`), ...exporters),
  );
  const [office, north, south] = await Promise.all([
    Tenant.connect(fixture, server.url, "office"),
    Tenant.connect(fixture, server.url, "north"),
    Tenant.connect(fixture, server.url, "south"),
  ]);
  for (const [name, tenant] of [["north", north], ["south", south]] as const) {
    await tenant.addStream("Q", { retention: "workqueue" });
    for (const kind of ["private", "public"]) await tenant.request(`Q.${kind}`, `${name} ${kind}`);
  }
  await office.addStream("ALL", {
    sources: [...FILTERS].map(([api, filter]) => (
      { name: "Q", filter_subject: filter, external: { api, deliver: `to.${api}` } }
    )),
  });
  const left = async () => [...await north.payloads("Q"), ...await south.payloads("Q")];
  await eventually(async () => (await left()).length === 1 || undefined, "the acks of both sources");
  assert.deepEqual(await left(), ["north private"]);
  assert.deepEqual((await office.payloads("ALL")).sort(), ["north public", "south private", "south public"]);
});

scenario("mappings and imports with subjects outside ASCII lead into a stream", async (fixture) => {
  const exporter = 'exports: [{ stream: "märkte.*" }], mappings: { "städte.*": "märkte.{{wildcard(1)}}" }';
  const importer = 'imports: [{ stream: { account: A, subject: "märkte.*" }, to: "東.*" }, ' +
    '{ service: { account: C, subject: "früh" }, to: "spät" }]';
  const { server } = await serverInProcess(
    fixture,
    accounts(
      account("A", "enabled", exporter),
      account("B", "enabled", importer),
      account("C", "enabled", 'exports: [{ service: "früh" }]'),
    ),
  );
  const tenant = (name: string) => Tenant.connect(fixture, server.url, name);
  const [a, b, c] = await Promise.all([tenant("A"), tenant("B"), tenant("C")]);
  await b.addStream("S", { subjects: ["東.*"] });
  await c.addStream("S", { subjects: ["früh"] });
  assert.equal((await b.request("spät", "x")).seq, 1);
  a.connection.publish("städte.köln", "x");
  const message = await eventually(async () => (await b.api("STREAM.MSG.GET.S", { seq: 1 })).message, "the message");
  assert.equal(message.subject, "東.köln");
});

scenario("a fast batch keeps its id across a service import", async (fixture) => {
  const { server } = await serverInProcess(
    fixture,
    accounts(
      account("A", "enabled", 'exports: [{ service: "S.a", response: stream }]'),
      account("B", "enabled", 'imports: [{ service: { account: A, subject: "S.a" } }]'),
    ),
  );
  const [a, b] = await Promise.all([
    Tenant.connect(fixture, server.url, "A"),
    Tenant.connect(fixture, server.url, "B"),
  ]);
  await a.addStream("S", { allow_batched: true });
  const replies: Json[] = [];
  b.connection.subscribe("inbox.>", { callback: (_, message) => void replies.push(message.json()) });
  for (const step of ["1.0", "2.2"]) b.connection.publish("S.a", "x", { reply: `inbox.b.10.fail.${step}.$FI` });
  const ack = await eventually(() => replies.find(({ stream }) => stream !== undefined), "the batch's ack");
  assert.deepEqual(ack, { stream: "S", seq: 2, batch: "b", count: 2 });
});

scenario("a stream stores a publish from another account without the description of its sender", async (fixture) => {
  const { server } = await serverInProcess(
    fixture,
    accounts(
      account("A", "enabled", 'exports: [{ service: "S.*" }]'),
      account("B", "enabled", 'imports: [{ service: { account: A, subject: "S.*" }, share: true }]'),
    ),
  );
  const [a, b] = await Promise.all([
    Tenant.connect(fixture, server.url, "A"),
    Tenant.connect(fixture, server.url, "B"),
  ]);
  await a.addStream("S", { max_msg_size: 4 });
  assert.equal((await b.request("S.x", "data")).seq, 1);
  const { message } = await a.request("$JS.API.STREAM.MSG.GET.S", JSON.stringify({ seq: 1 }));
  assert.deepEqual([message.hdrs, atob(message.data)], [undefined, "data"]);
});

scenario("a pull from another account survives empty messages, and ends when its client has gone", async (fixture) => {
  const pulls = "$JS.API.CONSUMER.MSG.NEXT.S.c";
  const { server } = await serverInProcess(
    fixture,
    accounts(
      account("A", "enabled", `exports: [{ service: "${pulls}", response: stream }]`),
      account("B", "enabled", `imports: [{ service: { account: A, subject: "${pulls}" }, to: pull }]`),
    ),
  );
  const [a, b] = await Promise.all([
    Tenant.connect(fixture, server.url, "A"),
    Tenant.connect(fixture, server.url, "B"),
  ]);
  await a.addStream("S");
  await a.addConsumer("S", "c", { ack_policy: "none" });
  const inbox = b.connection.subscribe("inbox");
  b.connection.publish("pull", "10", { reply: "inbox" });
  await eventually(async () => (await a.api("CONSUMER.INFO.S.c")).num_waiting === 1 || undefined, "the pull");
  for (const data of ["", ""]) await a.request("S.x", data);
  await eventually(() => inbox.getReceived() === 2 || undefined, "the empty messages");
  await inbox.drain();
  for (const data of ["one", "two"]) await a.request("S.x", data);
  const { num_waiting: waiting, num_pending: pending } = await a.api("CONSUMER.INFO.S.c");
  assert.deepEqual({ waiting, pending }, { waiting: 0, pending: 2 });
});
