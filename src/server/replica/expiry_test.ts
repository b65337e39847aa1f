/** Expiry by age in virtual time. */
import assert from "node:assert/strict";
import { RecordingLog } from "../../../tests/support/recording_log.ts";
import { VirtualClock } from "../../../tests/support/virtual_clock.ts";
import { NotCommitted } from "../../ports/journal.ts";
import { StoreFailed } from "../../ports/store.ts";
import type { Operation } from "../../protocol/operations.ts";
import { Arrivals } from "./arrivals.ts";
import { Expiry } from "./expiry.ts";

const SECOND = 1_000_000_000n;

/** The timestamps of a channel's messages, from sequence 1. */
class Channel {
  first = 1;
  readonly times: bigint[] = [];
  readonly incarnation = 7;

  constructor(readonly name: string, readonly limits: { maxAge: bigint }) {}

  get count(): number {
    return this.times.length - this.first + 1;
  }

  sequenceAt(timestamp: bigint): number {
    for (let sequence = this.first; sequence <= this.times.length; sequence++) {
      if (this.times[sequence - 1]! >= timestamp) return sequence;
    }
    return this.times.length + 1;
  }
}

class World {
  readonly clock = new VirtualClock();
  readonly channels = new Map<string, Channel>();
  readonly proposed: string[] = [];
  readonly log = new RecordingLog();
  mayServe = true;
  clocksAgree = true;
  failure: Error | undefined;
  readonly arrivals = new Arrivals();
  readonly #stores = new Map<string, { messages: Channel }>();
  readonly expiring = new Expiry({
    machine: { state: { channels: this.channels } },
    recorder: { channels: this.#stores },
    journal: this.#journal(),
    clock: this.clock,
    log: this.log,
    arrivals: this.arrivals,
  } as never);

  channel(name: string, maxAge: bigint): Channel {
    const channel = new Channel(name, { maxAge });
    this.channels.set(name, channel);
    this.#stores.set(name, { messages: channel });
    return channel;
  }

  /** Stores a message and records its arrival. */
  publish(channel: Channel): void {
    const store = this.#stores.get(channel.name)!;
    this.arrivals.note(store as never, channel.times.length, channel.limits.maxAge, this.clock.now());
    channel.times.push(this.clock.wall());
  }

  #journal() {
    // deno-lint-ignore no-this-alias
    const world = this;
    return {
      get mayServe() {
        return world.mayServe;
      },
      get clocksAgree() {
        return world.clocksAgree;
      },
      commit(operations: readonly Operation[]) {
        if (world.failure !== undefined) throw world.failure;
        for (const operation of operations) {
          assert.ok(operation.kind === "expire");
          const { channel, incarnation, first } = operation;
          world.proposed.push(`${channel}/${incarnation} before ${first} at ${world.clock.now()}`);
          world.channels.get(channel)!.first = first;
        }
        return operations.map(() => ({ kind: "done" }));
      },
    };
  }
}

Deno.test("expiry is proposed for messages older than the channel's maximum age", async () => {
  const world = new World();
  const start = world.clock.wall();
  const foo = world.channel("foo", 5n * SECOND);
  for (let i = 0n; i < 4n; i++) foo.times.push(start + i * SECOND);
  world.channel("bar", 0n).times.push(start);
  world.channel("empty", SECOND);
  world.expiring.start();
  const begin = world.clock.now();
  await world.clock.advance(4_999);
  assert.deepEqual(world.proposed, []);
  await world.clock.advance(10_000);
  assert.deepEqual(
    world.proposed,
    [2, 3, 4, 5].map((first) => `foo/7 before ${first} at ${begin + 3_000 + first * 1_000}`),
  );
  assert.equal(world.channels.get("bar")!.first, 1);
});

Deno.test("a message expires in time, whenever it was stored and however long it lives", async () => {
  for (const [age, offset] of [[5_000, 130], [5_000, 777], [1_500, 999], [300, 1], [300, 299]] as const) {
    const world = new World();
    const foo = world.channel("foo", BigInt(age) * 1_000_000n);
    world.expiring.start();
    await world.clock.advance(3_000 + offset);
    foo.times.push(world.clock.wall());
    const due = world.clock.now() + age;
    await world.clock.advance(age + 1_000);
    const [, at] = / at ([\d.]+)$/.exec(world.proposed.join("|"))!;
    assert.ok(Number(at) >= due && Number(at) < due + 30, `${age} ms after ${offset}: ${Number(at) - due} ms late`);
  }
});

Deno.test("messages of a busy channel expire in batches", async () => {
  const world = new World();
  const foo = world.channel("foo", SECOND);
  const start = world.clock.wall();
  for (let i = 0n; i < 2_000n; i++) foo.times.push(start + i * 1_000_000n);
  world.expiring.start();
  await world.clock.advance(3_100);
  assert.equal(foo.count, 0);
  assert.ok(world.proposed.length >= 15 && world.proposed.length <= 22, `${world.proposed.length} proposals`);
});

Deno.test("messages that expire together are one proposal", async () => {
  const world = new World();
  const foo = world.channel("foo", 2n * SECOND);
  for (let i = 0; i < 100; i++) foo.times.push(world.clock.wall());
  world.expiring.start();
  await world.clock.advance(3_000);
  assert.equal(world.proposed.length, 1);
  assert.equal(foo.count, 0);
});

Deno.test("nothing is proposed without the lease, and expiry resumes with it until stopped", async () => {
  const world = new World();
  world.channel("foo", SECOND).times.push(world.clock.wall());
  world.mayServe = false;
  world.expiring.start();
  await world.clock.advance(5_000);
  assert.deepEqual(world.proposed, []);
  world.mayServe = true;
  await world.clock.advance(1_000);
  assert.equal(world.proposed.length, 1);
  world.expiring.stop();
  assert.equal(world.clock.nextAt, undefined);
});

Deno.test("a leader whose clock differs from the majority's expires nothing", async () => {
  const world = new World();
  world.channel("foo", SECOND).times.push(world.clock.wall());
  world.clocksAgree = false;
  world.expiring.start();
  world.clock.shiftWall(7_200n * SECOND);
  await world.clock.advance(5_000);
  assert.deepEqual(world.proposed, []);
  world.clocksAgree = true;
  await world.clock.advance(1_000);
  assert.equal(world.proposed.length, 1);
});

Deno.test("a message whose arrival was observed expires on time despite wall clock jumps", async () => {
  const world = new World();
  const foo = world.channel("foo", 60n * SECOND);
  world.expiring.start();
  for (let i = 0; i < 100; i++) {
    world.publish(foo);
    await world.clock.advance(100);
  }
  world.clock.shiftWall(600n * SECOND);
  await world.clock.advance(48_000);
  assert.deepEqual(world.proposed, []);
  await world.clock.advance(6_000);
  assert.ok(foo.count < 100 && foo.count > 0, `${foo.count} left`);
  await world.clock.advance(10_000);
  assert.equal(foo.count, 0);
});

Deno.test("an uncommitted expiry is proposed again a second later", async () => {
  const world = new World();
  world.channel("foo", SECOND).times.push(world.clock.wall());
  world.failure = new NotCommitted("unknown", "no quorum");
  world.expiring.start();
  await world.clock.advance(2_000);
  assert.deepEqual(world.proposed, []);
  assert.ok(world.log.lines.includes("DBG Expiry is put off: no quorum"));
  world.failure = undefined;
  await world.clock.advance(1_000);
  assert.equal(world.proposed.length, 1);
});

Deno.test("nothing expires while the database is unreachable, and the server continues", async () => {
  const world = new World();
  const foo = world.channel("foo", SECOND);
  foo.times.push(world.clock.wall());
  const { sequenceAt } = foo;
  foo.sequenceAt = () => {
    throw new StoreFailed("full", "sql: away");
  };
  world.expiring.start();
  await world.clock.advance(5_000);
  assert.ok(world.log.lines.includes("DBG Expiry is put off: sql: away"));
  foo.sequenceAt = sequenceAt;
  await world.clock.advance(1_000);
  assert.equal(world.proposed.length, 1);
});
