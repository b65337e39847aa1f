/** Message schedules on a standalone server and on a cluster, in virtual time. */
import assert from "node:assert/strict";
import { type Json, standalone, threeNodes, type VirtualJetStream, virtualTest } from "../virtual_jetstream.ts";

const CONFIG = { name: "S", subjects: ["s.>", "t.>"], allow_msg_schedules: true };
const HOUR = 3_600_000;

/** The stream `S`. */
class Schedules {
  constructor(readonly servers: VirtualJetStream) {}

  static async create(servers: VirtualJetStream, options: object = {}): Promise<Schedules> {
    await servers.client.createStream({ ...CONFIG, ...options });
    return new Schedules(servers);
  }

  /** Returns the pattern of a schedule that is due after `delay`. */
  after(delay: number): string {
    return `@at ${new Date(Number(this.servers.clock.wall() / 1_000_000n) + delay).toISOString()}`;
  }

  /** Returns the ack. The message's data is its subject. */
  set(subject: string, pattern: string, ...lines: string[]): Promise<Json> {
    return this.servers.client.json(subject, subject, [
      `Nats-Schedule: ${pattern}`,
      ...lines,
      "Nats-Schedule-Target: t.1",
    ]);
  }

  async messages(filter: string): Promise<{ seq: number; text: string; headers: string[] }[]> {
    const messages = [];
    for (let seq = 0;;) {
      const { message } = await this.servers.client.api("STREAM.MSG.GET.S", { seq: seq + 1, next_by_subj: filter });
      if (message === undefined) return messages;
      seq = message.seq;
      messages.push({
        seq,
        text: atob(message.data ?? ""),
        headers: atob(message.hdrs ?? "").split("\r\n").slice(1, -2),
      });
    }
  }

  /** Lets time pass, and returns the data of the messages on the targets. */
  async firedAfter(time: number): Promise<string[]> {
    await this.servers.clock.advance(time);
    return (await this.messages("t.>")).map(({ text }) => text);
  }
}

for (const [where, start] of [["standalone", standalone], ["in a cluster", threeNodes]] as const) {
  virtualTest(`a delayed message fires once, on time and across restarts, ${where}`, start, async (servers) => {
    const stream = await Schedules.create(servers, { allow_msg_ttl: true, republish: { src: "t.>", dest: "out.>" } });
    const republished = servers.client.collect("out.>");
    await stream.set("s.late", stream.after(30_000));
    await stream.set(
      "s.é",
      stream.after(2_000),
      "Colour: red",
      "Nats-Msg-Id: 1",
      "Nats-TTL: 1h",
      "Nats-Schedule-TTL: 5m",
    );
    assert.equal((await stream.messages("s.>"))[0]!.headers.at(-1), "Nats-Rollup: sub");
    await servers.clock.advance(1_900);
    assert.equal(republished.length, 0);
    await servers.clock.advance(150);
    assert.deepEqual(republished.map(({ text }) => text), ["s.é"]);
    const [{ headers } = { headers: [] }] = await stream.messages("t.1");
    assert.deepEqual(headers, ["Colour: red", "Nats-Scheduler: s.Ã©", "Nats-Schedule-Next: purge", "Nats-TTL: 5m"]);
    await servers.restart();
    assert.equal((await stream.firedAfter(3_000)).length, 1);
    assert.deepEqual((await stream.firedAfter(28_000)).slice(1), ["s.late"]);
    await servers.restart();
    assert.equal((await stream.firedAfter(3_000)).length, 2);
    assert.deepEqual(await stream.messages("s.>"), []);
  });

  virtualTest(`a restart revives no occurrence whose messages were erased, ${where}`, start, async (servers) => {
    const stream = await Schedules.create(servers);
    await stream.set("s.every", "@every 20s");
    await stream.set("s.stopped", "@every 20s");
    await servers.client.json("s.stopped", "an ordinary message");
    assert.deepEqual(await stream.firedAfter(21_000), ["s.every"]);
    for (const seq of [3, 4]) assert.equal((await servers.client.api("STREAM.MSG.DELETE.S", { seq })).success, true);
    for (let i = 0; i < 2; i++) {
      await servers.restart();
      assert.deepEqual(await stream.firedAfter(2_000), []);
    }
    assert.deepEqual(await stream.firedAfter(16_000), ["s.every"]);
  });
}

virtualTest(
  "a schedule is replaced by the next, and ends by purge, delete, TTL or cancellation",
  standalone,
  async (servers) => {
    const { client } = servers;
    const stream = await Schedules.create(servers, { allow_msg_ttl: true });
    const cancel = (subject: string, ...lines: string[]) =>
      client.json("t.2", "cancelled", [`Nats-Scheduler: ${subject}`, "Nats-Schedule-Next: purge", ...lines]);
    for (const name of ["deleted", "purged", "cancelled", "replaced"]) await stream.set(`s.${name}`, "@every 2s");
    await stream.set("s.expired", stream.after(1_001), "Nats-TTL: 1s");
    await stream.set("s.replaced", stream.after(3_000));
    await client.api("STREAM.MSG.DELETE.S", { seq: 1 });
    await client.api("STREAM.PURGE.S", { filter: "s.purged" });
    assert.equal((await cancel("s.cancelled")).seq, 7);
    assert.deepEqual(await stream.firedAfter(9_000), ["cancelled", "s.replaced"]);
    const ifWaiting = [
      "Nats-Expected-Last-Subject-Sequence: 6",
      "Nats-Expected-Last-Subject-Sequence-Subject: s.replaced",
    ];
    assert.equal((await cancel("s.replaced", ...ifWaiting)).error.err_code, 10071);
    assert.equal((await cancel("t.1")).error.err_code, 10212, "a cancellation removes an ordinary message");
    assert.equal(await client.countIn("S"), 2);
  },
);

virtualTest("a sampling schedule copies the last message of its source, or its own", standalone, async (servers) => {
  const stream = await Schedules.create(servers, { max_msgs_per_subject: 1 });
  await stream.set("s.sample", "@every 10s", "Nats-Schedule-Source: s.sensor", "Nats-Schedule-Rollup: sub");
  assert.deepEqual(await stream.firedAfter(11_000), ["s.sample"]);
  for (const text of ["20", "21"]) await servers.client.json("s.sensor", text, ["Unit: C", `Nats-Msg-Id: ${text}`]);
  assert.deepEqual(await stream.firedAfter(20_000), ["21"]);
  const [{ seq, headers } = { seq: 0, headers: [] }] = await stream.messages("t.1");
  assert.equal(seq, 6);
  assert.match(
    headers.join(),
    /^Unit: C,Nats-Scheduler: s.sample,Nats-Schedule-Next: [\d-]+T[\d:]+Z,Nats-Rollup: sub$/,
  );
});

virtualTest("a cron schedule names its next time in its zone", standalone, async (servers) => {
  const stream = await Schedules.create(servers);
  await stream.set("s.1", "30 * * * * *", "Nats-Schedule-Time-Zone: Asia/Kathmandu");
  assert.deepEqual(await stream.firedAfter(120_000), ["s.1", "s.1"]);
  assert.match((await stream.messages("t.1"))[0]!.headers[1]!, /^Nats-Schedule-Next: .*:30\+05:45$/);
});

virtualTest("a backlog fires in order of time, and publishes are stored in between", standalone, async (servers) => {
  const { client, clock } = servers;
  const stream = await Schedules.create(servers, { republish: { src: "t.>", dest: "out.>" } });
  const fired = client.collect("out.>");
  const [early, late] = [stream.after(1_000), stream.after(1_001)];
  for (let i = 0; i < 3_000; i++) {
    client.publish(`s.${i}`, String(i), "", [`Nats-Schedule: ${i % 2 ? early : late}`, "Nats-Schedule-Target: t.1"]);
  }
  await clock.until(() => fired.length > 0, 5_000, "the first firing");
  assert.ok((await client.json("s.other", "")).seq < 6_000);
  await clock.advance(1_000);
  const odd = Array.from({ length: 1_500 }, (_, i) => 2 * i + 1);
  assert.deepEqual(fired.map(({ text }) => Number(text)), [...odd, ...odd.map((i) => i - 1)]);
});

virtualTest(
  "a sealed stream fires nothing, and a new stream of the same name inherits nothing",
  standalone,
  async (servers) => {
    const stream = await Schedules.create(servers);
    await stream.set("s.1", "@every 2s");
    assert.equal((await servers.client.api("STREAM.UPDATE.S", { ...CONFIG, sealed: true })).error, undefined);
    assert.deepEqual(await stream.firedAfter(5_000), []);
    await servers.client.api("STREAM.DELETE.S");
    await Schedules.create(servers);
    await stream.set("s.1", stream.after(HOUR));
    assert.deepEqual(await stream.firedAfter(5_000), []);
  },
);

virtualTest(
  "an update enables schedules on a channel-backed stream, and none disables them",
  standalone,
  async (servers) => {
    const { client } = servers;
    await client.createStream({ name: "S", subjects: ["t.1"] });
    await client.json("t.1", "before");
    const stream = new Schedules(servers);
    assert.equal((await client.json("t.1", "", ["Nats-Schedule: @hourly"])).error.err_code, 10188);
    const { config } = await client.api("STREAM.UPDATE.S", CONFIG);
    assert.deepEqual([config.allow_rollup_hdrs, config.metadata["_nats.req.level"]], [true, "2"]);
    await stream.set("s.1", stream.after(2_000));
    await servers.restart();
    assert.deepEqual(await stream.firedAfter(3_000), ["before", "s.1"]);
    const { error } = await client.api("STREAM.UPDATE.S", { ...CONFIG, allow_msg_schedules: false });
    assert.equal(error.description, "message schedules can not be disabled");
  },
);

virtualTest("invalid schedules and configurations get nats-server's errors", standalone, async (servers) => {
  const { client } = servers;
  const stream = await Schedules.create(servers);
  const refusals: [code: number, pattern: string, ...lines: string[]][] = [
    [10189, "@every 1ms"],
    [10189, "0 0 0 30 2 *"],
    [10189, "@every 1s", "Nats-Schedule-Time-Zone: UTC"],
    [10223, "@daily", "Nats-Schedule-Time-Zone: "],
    [10190, "@daily", "Nats-Schedule-Target: s.1"],
    [10190, "@daily", "Nats-Schedule-Target: elsewhere"],
    [10191, "@daily", "Nats-Schedule-TTL: soon"],
    [10166, "@daily", "Nats-Schedule-TTL: 1m"],
    [10192, "@daily", "Nats-Rollup: all"],
    [10192, "@daily", "Nats-Schedule-Rollup: all"],
    [10203, "@daily", "Nats-Schedule-Source: t.*"],
    [10212, "", "Nats-Scheduler: s.2", "Nats-Schedule-Next: 2200-01-01T00:00:00Z"],
    [10212, "", "Nats-Scheduler: s.1", "Nats-Schedule-Next: purge"],
  ];
  for (const [code, pattern, ...lines] of refusals) {
    assert.equal((await stream.set("s.1", pattern, ...lines)).error?.err_code, code, `${pattern} ${lines}`);
  }
  assert.equal(await client.countIn("S"), 0);
  const configs = [[10186, { mirror: { name: "S" } }], [10187, { sources: [{ name: "S" }] }], [10052, {
    discard: "new",
  }]];
  for (const [code, options] of configs as [number, object][]) {
    const { error } = await client.api("STREAM.CREATE.X", { name: "X", allow_msg_schedules: true, ...options });
    assert.equal(error.err_code, code);
  }
});
