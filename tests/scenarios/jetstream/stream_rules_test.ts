/** Rules of the stream API that need a whole server: concurrency, sealing, names, timestamps and sizes. */
import assert from "node:assert/strict";
import { type Reply, StandaloneStreams } from "../../support/virtual/standalone_streams.ts";

const SECOND = 1_000_000_000;

function streamTest(name: string, run: (server: StandaloneStreams) => Promise<void>): void {
  Deno.test(name, async () => {
    const server = await new StandaloneStreams().start();
    await run(server);
    await server.stop();
  });
}

function together(server: StandaloneStreams, action: string, configs: readonly Reply[]): Promise<Reply[]> {
  return server.wait(
    configs.map((config) => server.send(`$JS.API.STREAM.${action}.${config.name}`, JSON.stringify(config))),
  );
}

streamTest(
  "of concurrent creates the first wins, an equal one succeeds, and a loser leaves nothing",
  async (server) => {
    const first = { name: "S", subjects: ["a.*"] };
    const replies = await together(server, "CREATE", [first, { name: "S", subjects: ["b.*"] }, first, {
      ...first,
      name: "T",
    }]);
    assert.deepEqual(replies.map(({ error }) => error?.err_code), [undefined, 10058, undefined, 10065]);
    assert.deepEqual((await server.api("STREAM.INFO.S")).config.subjects, ["a.*"]);
    assert.equal(server.disk.exists("/data/streaming/$JS.T"), false);
  },
);

streamTest("an update that races with sealing cannot unseal the stream", async (server) => {
  const config = { name: "S", subjects: ["a.*"] };
  await server.set("CREATE", config);
  const [sealed, other] = await together(server, "UPDATE", [{ ...config, sealed: true }, { ...config, max_msgs: 1 }]);
  assert.deepEqual([sealed.config.sealed, other.error.description], [
    true,
    "stream configuration update can not unseal a sealed stream",
  ]);
});

for (const [kind, extra] of [["channel-backed", {}], ["indexed", { allow_msg_ttl: true }]] as const) {
  streamTest(`a sealed ${kind} stream never changes`, async (server) => {
    const config = { name: "S", subjects: ["s"], max_age: 2 * SECOND, ...extra };
    await server.set("CREATE", config);
    for (const text of ["1", "2", "3"]) await server.request("s", text, kind === "indexed" ? ["Nats-TTL: 1s"] : []);
    const sealing = server.send("$JS.API.STREAM.UPDATE.S", JSON.stringify({ ...config, sealed: true }));
    const [{ state }, racing] = await server.wait([sealing, server.send("s", "racing")]);
    const before = await server.messages("S");
    assert.equal(before.length, racing.error === undefined ? 4 : 3);
    assert.equal(state.messages, before.length);
    await server.set("UPDATE", { ...config, sealed: true, max_msgs: 1, max_msgs_per_subject: 1, max_bytes: 10 });
    for (
      const refused of [
        server.api("STREAM.PURGE.S"),
        server.api("STREAM.MSG.DELETE.S", { seq: 1 }),
        server.request("s"),
      ]
    ) {
      assert.equal((await refused).error.err_code, 10109);
    }
    await server.servers.clock.advance(5_000);
    await server.restart("kill");
    await server.servers.clock.advance(2_000);
    assert.deepEqual(await server.messages("S"), before);
  });
}

streamTest("streams whose names or subjects cannot be folders are stored and recovered", async (server) => {
  const long = "n".repeat(255);
  await server.set("CREATE", { name: "moved", subjects: ["given.up"] });
  await server.set("UPDATE", { name: "moved", subjects: ["elsewhere"] });
  const streams = [
    ["orders", "a.*", "a.1"],
    ["ORDERS", "b.*", "b.1"],
    [long, "c.*", "c.1"],
    [`${long.slice(1)}m`, "d.*", "d.1"],
    ...["foo", "Foo", "server.dat", "EUR/USD", "x".repeat(300), "given.up"].map((
      subject,
      i,
    ) => [`s${i}`, subject, subject]),
  ] as [string, string, string][];
  for (const [name, pattern, subject] of streams) {
    await server.set("CREATE", { name, subjects: [pattern] });
    assert.equal((await server.request(subject, "x")).stream, name);
  }
  await server.restart("kill");
  for (const [name, , subject] of streams) {
    assert.deepEqual((await server.messages(name)).map((each) => each.subject), [subject]);
  }
});

streamTest("each message of a burst has its own timestamp", async (server) => {
  for (const [name, subject] of [["ONE", "one"], ["MANY", "many.*"]] as const) {
    await server.set("CREATE", { name, subjects: [subject] });
    await server.wait(Array.from({ length: 200 }, () => server.send(subject.replace("*", "a"))));
    const times = (await server.messages(name)).map(({ time }) => time);
    assert.equal(new Set(times).size, 200);
    const config = { name: "c", ack_policy: "none", deliver_policy: "by_start_time", opt_start_time: times[149] };
    assert.equal((await server.api(`CONSUMER.CREATE.${name}.c`, { stream_name: name, config })).num_pending, 51);
  }
});

streamTest("both kinds of stream count bytes and enforce new limits as nats-server does", async (server) => {
  for (const [name, pattern, subject] of [["A", "a.x", "a.x"], ["B", "b.*", "b.x"]] as const) {
    const config = { name, subjects: [pattern], max_bytes: 10_000 };
    await server.set("CREATE", config);
    await server.wait(Array.from({ length: 300 }, () => server.send(subject, "0123456789")));
    const { messages, bytes } = await server.state(name);
    assert.deepEqual([messages, bytes], [232, 9_976]);
    await server.api(`STREAM.MSG.DELETE.${name}`, { seq: 299 });
    await server.set("UPDATE", { ...config, max_msgs_per_subject: 3 });
    assert.deepEqual((await server.messages(name)).map(({ seq }) => seq), [297, 298, 300]);
    assert.equal((await server.api(`STREAM.PURGE.${name}`, { keep: 2 })).purged, 1);
  }
});

streamTest("a purge that is too large for one operation removes exactly what was asked", async (server) => {
  await server.set("CREATE", { name: "S", subjects: ["s.>"] });
  for (let i = 1; i < 45_000; i++) server.publish(`s.${i % 2 === 0 ? "even" : "odd"}.${i % 10}`);
  await server.request("s.even.0");
  assert.equal((await server.api("STREAM.PURGE.S", { filter: "s.odd.*", keep: 2 })).purged, 22_498);
  assert.equal((await server.api("STREAM.PURGE.S", { seq: 44_996 })).purged, 22_497);
  await server.restart("kill");
  assert.deepEqual((await server.messages("S")).map(({ seq }) => seq), [44_996, 44_997, 44_998, 44_999, 45_000]);
});

streamTest(
  "max_file_store bounds reservations and publishes, and a store above it can be read and purged",
  async (server) => {
    const restartWith = (limit: number) => {
      server.configuration = `jetstream { max_file_store: ${limit}, max_memory_store: 100 }`;
      return server.restart("stop");
    };
    const create = async (config: Reply) => (await server.api(`STREAM.CREATE.${config.name}`, config)).error?.err_code;
    const publish = async (subject: string) => (await server.request(subject, "x".repeat(67))).error?.err_code;
    await restartWith(1_000);
    assert.equal(await create({ name: "A", subjects: ["a.x"], max_bytes: 600 }), undefined);
    assert.equal(await create({ name: "B", subjects: ["b.*"], max_bytes: 600 }), 10047);
    assert.equal(await create({ name: "M", storage: "memory", max_bytes: 101 }), 10028);
    assert.equal(await create({ name: "B", subjects: ["b.*"] }), undefined);
    for (let i = 0; i < 8; i++) assert.equal(await publish("a.x"), undefined);
    for (let i = 0; i < 4; i++) assert.equal(await publish("b.x"), undefined);
    assert.deepEqual([await publish("b.x"), await publish("a.x")], [10023, undefined]);
    await restartWith(700);
    assert.deepEqual([await publish("b.x"), (await server.messages("B")).length], [10023, 4]);
    assert.equal((await server.api("STREAM.DELETE.A")).success, true);
    assert.equal((await server.api("STREAM.PURGE.B", { keep: 3 })).purged, 1);
    for (let i = 0; i < 4; i++) assert.equal(await publish("b.x"), undefined);
    assert.equal(await publish("b.x"), 10023);
  },
);
