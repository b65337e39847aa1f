/** A restart of a standalone server changes nothing that a client can see in a stream. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import { releasesWith } from "../../../scripts/releases.ts";
import { unpackSample } from "../../support/releases.ts";
import type { MemoryFiles } from "../../support/virtual/memory_files.ts";
import { SeededRandom } from "../../support/seeded_random.ts";
import { rounds } from "../../support/series.ts";
import { type Reply, StandaloneStreams } from "../../support/virtual/standalone_streams.ts";

const SECOND = 1_000_000_000;
const RESTARTS = ["stop", "kill", "power loss"] as const;
const KINDS = [
  { subjects: ["s.a"] },
  { subjects: ["s.a"], first_seq: 1_000, storage: "memory" },
  { subjects: ["s.*"], allow_rollup_hdrs: true },
  { subjects: ["s.*"], allow_rollup_hdrs: true, allow_msg_ttl: true },
  { subjects: ["s.*"], discard: "new", first_seq: 70 },
  { subjects: ["s.*"], retention: "workqueue", allow_msg_ttl: true },
  { subjects: ["s.*"], retention: "interest" },
];

/** Random operations on one stream. */
class History {
  readonly #server: StandaloneStreams;
  readonly #random: SeededRandom;
  #kind: (typeof KINDS)[number];
  #published = 0;

  constructor(server: StandaloneStreams, seed: number) {
    this.#server = server;
    this.#random = new SeededRandom(seed);
    this.#kind = KINDS[seed % KINDS.length]!;
  }

  configure(action: "CREATE" | "UPDATE"): Promise<Reply> {
    const random = this.#random;
    if (action === "UPDATE" && random.chance(0.1)) this.#kind = { ...this.#kind, subjects: ["s.*"] };
    return this.#server.set(action, {
      name: "S",
      ...this.#kind,
      max_msgs: random.pick([-1, -1, 3, 8]),
      max_bytes: random.pick([-1, -1, 400]),
      max_msgs_per_subject: random.pick([-1, 1, 3]),
      max_age: random.pick([0, 0, 600 * SECOND]),
    });
  }

  async step(): Promise<unknown> {
    const server = this.#server;
    const random = this.#random;
    const subject = random.pick(["s.a", "s.b", "s.c"]);
    const { last_seq: last } = await server.state("S");
    const sequence = Math.max(1, last - random.below(8));
    switch (random.below(12)) {
      case 0:
        return server.api("STREAM.PURGE.S", random.pick([{ filter: subject }, { keep: 2 }, { seq: sequence }]));
      case 1:
        return server.api("STREAM.MSG.DELETE.S", { seq: sequence });
      case 2:
        return this.configure("UPDATE");
      case 3:
        return server.servers.clock.advance(random.pick([3_000, 3_000, 3_000, 20_000]));
      case 4:
        return random.chance(0.3)
          ? server.api(`CONSUMER.DELETE.S.${subject.at(-1)}`)
          : server.api(`CONSUMER.CREATE.S.${subject.at(-1)}`, {
            stream_name: "S",
            config: { durable_name: subject.at(-1), filter_subject: subject, ack_policy: "explicit" },
          });
      case 5:
        return this.#consume(subject.at(-1)!);
      default:
        return server.wait(Array.from({ length: random.between(1, 4) }, () => this.#publish()));
    }
  }

  async #consume(consumer: string): Promise<void> {
    const server = this.#server;
    if ((await server.api(`CONSUMER.INFO.S.${consumer}`)).error !== undefined) return;
    const { ackSubject } = await server.api(`CONSUMER.MSG.NEXT.S.${consumer}`, { batch: 1, no_wait: true });
    if (ackSubject !== undefined && this.#random.chance(0.8)) await server.request(ackSubject, "+ACK");
  }

  #publish(): Promise<Reply> {
    const random = this.#random;
    const subject = this.#kind.subjects[0] === "s.a" ? "s.a" : random.pick(["s.a", "s.b", "s.c"]);
    const headers = random.pick([[], [], [], ["Nats-TTL: 2s"], ["Nats-Rollup: sub"], ["Colour: teal"]]);
    const text = `${++this.#published}`.padEnd(random.pick([1, 20, 150]), "x");
    return this.#server.send(subject, text, random.chance(0.03) ? ["Nats-Rollup: all"] : headers);
  }
}

async function observe(server: StandaloneStreams): Promise<Reply> {
  const { config, state } = await server.api("STREAM.INFO.S", { deleted_details: true, subjects_filter: ">" });
  return { config, state, messages: await server.messages("S") };
}

/** A message whose TTL ends about now may go between two observations. */
function isAboutToExpire({ messages }: Reply, server: StandaloneStreams): boolean {
  const now = Number(server.servers.clock.wall() / 1_000_000n);
  return messages.some(({ hdrs = "", time }: Reply) =>
    atob(hdrs).includes("TTL") && Date.parse(time) + 2_000 < now + 700
  );
}

Deno.test("random operations and restarts of every kind leave each stream as it was", async () => {
  let restarts = 0;
  for (let seed = 1; seed <= rounds(14, 100); seed++) {
    const server = await new StandaloneStreams().start();
    const history = new History(server, seed);
    const random = new SeededRandom(-seed);
    await history.configure("CREATE");
    for (let step = 0; step < 60; step++) {
      await history.step();
      if (!random.chance(0.15)) continue;
      const before = await observe(server);
      if (isAboutToExpire(before, server)) continue;
      const how = random.pick(RESTARTS);
      await server.restart(how, random);
      assert.deepEqual(await observe(server), before, `seed ${seed}, step ${step}, after ${how}`);
      assert.deepEqual(server.log.filter((line) => line.startsWith("ERR")), [], `seed ${seed}, step ${step}`);
      restarts++;
    }
    await server.stop();
  }
  assert.ok(restarts > 50, `${restarts} restarts`);
});

Deno.test("messages that expired by age stay gone when the limit is raised and the server is killed", async () => {
  const server = await new StandaloneStreams().start();
  const configs = [{ name: "ONE", subjects: ["one"] }, { name: "MANY", subjects: ["many.*"] }];
  for (const config of configs) await server.set("CREATE", { ...config, max_age: SECOND });
  for (const subject of ["one", "many.a"]) await server.request(subject, "old");
  await server.servers.clock.advance(3_000);
  for (const config of configs) await server.set("UPDATE", config);
  await server.restart("kill");
  for (const { name } of configs) assert.deepEqual(await server.messages(name), []);
  await server.stop();
});

Deno.test("a bucket's disk use follows its live keys, and compaction survives a power loss at any moment", async () => {
  const server = await new StandaloneStreams().start();
  const value = "x".repeat(50_000);
  await server.set("CREATE", { name: "S", subjects: ["s.*"], max_msgs_per_subject: 1 });
  await server.request("s.old", "stays");
  for (let round = 0; round < 2; round++) {
    await server.wait(Array.from({ length: 120 }, (_, i) => server.send(`s.${i % 3}`, `${round} ${i} ${value}`)));
    if (round === 0) await server.servers.clock.advance(3_000);
  }
  const before = await observe(server);
  const random = new SeededRandom(3);
  const crashes: MemoryFiles[] = [];
  const { disk } = server;
  disk.onCall = ({ kind }) => {
    if (["rename", "remove"].includes(kind)) crashes.push(disk.afterCrash(() => random.pick([0, Infinity])));
    return undefined;
  };
  await server.servers.clock.advance(3_000);
  disk.onCall = undefined;
  assert.ok(disk.used < 500_000, `${disk.used} bytes on the disk`);
  assert.deepEqual(await observe(server), before);
  await server.stop();
  assert.ok(crashes.length >= 5, `${crashes.length} crashes`);
  for (const left of [disk.afterKill(), ...crashes]) {
    const again = await new StandaloneStreams(left).start();
    assert.deepEqual(await observe(again), before);
    assert.deepEqual(again.log.filter((line) => line.startsWith("ERR")), []);
    await again.stop();
  }
});

/** Unpacks the store of the first JetStream release, which was killed, and returns what its clients read from it. */
async function releasedStore(disk: MemoryFiles): Promise<Reply> {
  const folder = await Deno.makeTempDir();
  const copy = (path: string) => {
    disk.makeDirectory(`/data${path}`);
    for (const { name, isDirectory } of Deno.readDirSync(`${folder}/js-killed${path}`)) {
      if (isDirectory) copy(`${path}/${name}`);
      else {
        const file = disk.open(`/data${path}/${name}`, { mode: "new" });
        file.writeAt(Deno.readFileSync(`${folder}/js-killed${path}/${name}`), 0);
        file.close();
      }
    }
  };
  try {
    unpackSample(releasesWith("streams")[0]!, folder, "js-killed", "streams.json");
    copy("");
    disk.settle();
    return JSON.parse(Deno.readTextFileSync(`${folder}/streams.json`)).killed;
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

Deno.test("the streams of the first JetStream release open whole, and stay so after their migration", async () => {
  const digest = (data: string | Uint8Array) => createHash("sha256").update(data).digest("hex").slice(0, 16);
  const server = new StandaloneStreams();
  const expected = await releasedStore(server.disk);
  await server.start();
  for (const restart of [undefined, "power loss"] as const) {
    if (restart !== undefined) await server.restart(restart, new SeededRandom(1));
    for (const name of ["plain", "events", "jobs", "copy", "sum", "KV_settings", "OBJ_files"]) {
      const { messages: count, last_seq: last } = await server.state(name);
      const messages = (await server.messages(name)).map(({ seq, subject, hdrs = "", data = "" }) => {
        return [seq, subject, /Colour: (\w+)/.exec(atob(hdrs))?.[1] ?? "", digest(Buffer.from(data, "base64"))];
      });
      const { count: wantedCount, last: wantedLast, messages: wantedDigest } = expected[name];
      assert.deepEqual([name, count, last, digest(JSON.stringify(messages))], [
        name,
        wantedCount,
        wantedLast,
        wantedDigest,
      ]);
    }
    assert.equal((await server.request("shop.plain", "again", ["Nats-Msg-Id: id-100"])).duplicate, true);
  }
  await server.stop();
});
