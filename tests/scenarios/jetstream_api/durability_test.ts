import assert from "node:assert/strict";
import { MemoryFiles } from "../../support/virtual/memory_files.ts";
import { type Reply, StandaloneStreams } from "../../support/virtual/standalone_streams.ts";

const REMOVALS = [
  { what: "a purge of a channel-backed stream", subject: "S", api: "PURGE", request: { keep: 1 }, left: [3] },
  { what: "a purge of an indexed stream", subject: "S.a", api: "PURGE", request: { keep: 1 }, left: [3] },
  { what: "a deletion", subject: "S.a", api: "MSG.DELETE", request: { seq: 2 }, left: [1, 3] },
];

/** Sends a request, and returns a list that gets its reply. */
function ask(server: StandaloneStreams, api: string, request: object = {}): Reply[] {
  const replies: Reply[] = [];
  void server.send(`$JS.API.${api}`, JSON.stringify(request)).then((reply) => replies.push(reply));
  return replies;
}

const refuseWrites = (file = ""): MemoryFiles["onCall"] => ({ kind, path }) =>
  kind === "write" && path.includes(file) ? { code: "full" } : undefined;

for (const { what, subject, api, request, left } of REMOVALS) {
  Deno.test(`${what} gets its reply only once it is durable`, async () => {
    const server = await new StandaloneStreams().start();
    await server.set("CREATE", { name: "S", subjects: [subject] });
    for (let i = 0; i < 3; i++) await server.request(subject, "x");
    server.disk.onCall = refuseWrites();
    const replies = ask(server, `STREAM.${api}.S`, request);
    await server.servers.clock.advance(2_000);
    assert.equal(replies.length, 0);
    assert.equal((await server.request(subject, "x")).error.err_code, 10077);
    server.disk.onCall = undefined;
    await server.servers.clock.until(() => replies.length > 0, 1_000, "the reply");
    assert.equal(replies[0].success, true);
    await server.restart("kill");
    assert.deepEqual((await server.messages("S")).map(({ seq }) => seq), left);
    await server.stop();
  });
}

for (const api of ["CREATE", "UPDATE"]) {
  Deno.test(`a repeated STREAM.${api} succeeds only once the configuration is durable`, async () => {
    const server = await new StandaloneStreams().start();
    if (api === "UPDATE") await server.set("CREATE", { name: "S", subjects: ["S.*"] });
    const config = { name: "S", subjects: ["S.*"], max_msgs: 7 };
    server.disk.onCall = refuseWrites("notes");
    const first = ask(server, `STREAM.${api}.S`, config), second = ask(server, `STREAM.${api}.S`, config);
    await server.servers.clock.advance(20_000);
    assert.deepEqual(first, [], "it may take effect, so it is not refused");
    assert.ok(second.every(({ error }) => error !== undefined));
    server.disk.onCall = undefined;
    await server.servers.clock.advance(1_000);
    await server.set(api as "CREATE", config);
    await server.restart("kill");
    assert.equal((await server.api("STREAM.INFO.S")).config.max_msgs, 7);
    await server.stop();
  });
}

Deno.test("a stalled stream refuses a new consumer, which does not exist afterwards, and other streams go on", async () => {
  const server = await new StandaloneStreams().start();
  for (const name of ["S", "T"]) await server.set("CREATE", { name, subjects: [`${name}.*`] });
  await server.request("S.a", "x");
  server.disk.onCall = refuseWrites("$JS.S/");
  ask(server, "STREAM.PURGE.S");
  await server.servers.clock.advance(100);
  const create = (stream: string) =>
    server.api(`CONSUMER.CREATE.${stream}.c`, { stream_name: stream, config: { durable_name: "c" } });
  assert.deepEqual([(await create("S")).error?.err_code, (await create("T")).error], [10077, undefined]);
  assert.equal((await server.request("T.a", "x")).seq, 1);
  server.disk.onCall = undefined;
  await server.restart("stop");
  assert.deepEqual((await server.api("CONSUMER.NAMES.S")).consumers, []);
  await server.stop();
});

const HALF_DONE = [
  { what: "a filtered purge", api: "PURGE", request: { filter: "S.a" } },
  { what: "a lower limit", api: "UPDATE", request: { name: "S", subjects: ["S.*"], max_msgs_per_subject: 1 } },
];

for (const { what, api, request } of HALF_DONE) {
  Deno.test(`a crash before ${what} is recorded leaves every message`, async () => {
    const server = await new StandaloneStreams(undefined, "streaming { file { slice_max_msgs: 2 } }").start();
    await server.set("CREATE", { name: "S", subjects: ["S.*"] });
    for (const key of "aaaaaabab") await server.request(`S.${key}`, "x");
    server.disk.onCall = refuseWrites("notes");
    ask(server, `STREAM.${api}.S`, request);
    await server.servers.clock.advance(5_000);
    await server.restart("kill");
    assert.equal((await server.state("S")).messages, 9);
    await server.stop();
  });
}

for (const how of ["acks", "a purge", "its deletion"]) {
  Deno.test(`a stream that has filled the disk makes space by ${how}`, async () => {
    const disk = new MemoryFiles();
    disk.capacity = 4 * 1024 * 1024;
    disk.reportsSpace = true;
    const server = await new StandaloneStreams(disk, "streaming { file { slice_max_bytes: 256KB } }").start();
    await server.set("CREATE", { name: "S", subjects: ["S.*"], retention: "workqueue" });
    await server.set("CREATE", { name: "T", subjects: ["T.*"] });
    let count = 0;
    for (const size of [50_000, 500, 1]) while ((await server.request("S.a", "x".repeat(size))).seq > 0) count++;
    disk.capacity = disk.used;
    const config = { durable_name: "c", ack_policy: "explicit" };
    assert.equal((await server.api("CONSUMER.CREATE.S.c", { stream_name: "S", config })).error, undefined);
    assert.equal((await server.request("T.a", "x")).error.err_code, 10077, "the reserve is not for publishes");
    if (how !== "acks") assert.ok((await server.api(`STREAM.${how === "a purge" ? "PURGE" : "DELETE"}.S`)).success);
    for (let i = 0; how === "acks" && i < count; i++) {
      await server.request((await server.request("$JS.API.CONSUMER.MSG.NEXT.S.c", "1")).ackSubject, "+ACK");
    }
    assert.equal((await server.request("T.a", "x".repeat(500_000))).seq, 1);
    await server.restart("kill");
    assert.equal((await server.state("S"))?.messages, how === "its deletion" ? undefined : 0);
    await server.stop();
  });
}

Deno.test("a purge records the cursors of many consumers before it succeeds", async () => {
  const server = await new StandaloneStreams().start();
  await server.set("CREATE", { name: "S", subjects: ["S.*"] });
  const names = Array.from({ length: 350 }, (_, i) => `C${i}`);
  const forAll = (api: string, request: (name: string) => string) =>
    server.wait(names.map((name) => server.send(`$JS.API.CONSUMER.${api}.S.${name}`, request(name))));
  await forAll("CREATE", (name) => JSON.stringify({ stream_name: "S", config: { durable_name: name } }));
  for (let i = 0; i < 3; i++) await server.request("S.a", "x");
  assert.equal((await server.api("STREAM.PURGE.S")).purged, 3);
  await server.restart("kill");
  const positions = (await forAll("INFO", () => "")).map((
    { delivered },
  ) => [delivered.consumer_seq, delivered.stream_seq]);
  assert.deepEqual(positions, names.map(() => [0, 3]));
  await server.stop();
});
