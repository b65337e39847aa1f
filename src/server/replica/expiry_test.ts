/** Expiry by age in virtual time. */
import assert from "node:assert/strict";
import { RecordingLog } from "../../../tests/support/recording_log.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { NotCommitted } from "../../ports/journal.ts";
import { StoreFailed } from "../../ports/store.ts";
import type { Operation } from "../../protocol/operations/operations.ts";
import type { TimeBounds } from "../../ports/clock.ts";
import { ClusterTime } from "./cluster_time.ts";
import { Expiry } from "./expiry.ts";
import { ChannelChanges } from "../../streaming/mod.ts";

const SECOND = 1_000_000_000n;
const NO_TIME = {
  recorded: () => undefined,
  isLeading: () => true,
  mayRecord: () => false,
  author: "a",
  steps: "",
  newest: 0n,
};

/** The timestamps of a channel's messages, from sequence 1. */
class Channel {
  first = 1;
  readonly times: bigint[] = [];
  readonly incarnation = 7;
  readonly timeMarks = [];

  constructor(readonly name: string, readonly limits: { maxAge: bigint }, readonly changes: ChannelChanges) {}

  add(time: bigint): void {
    this.times.push(time);
    this.changes.note(this.name);
  }

  get last(): number {
    return this.times.length;
  }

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

class Fixture {
  readonly clock = new VirtualClock();
  readonly channels = new Map<string, Channel>();
  readonly changes = new ChannelChanges(this.channels as never);
  readonly proposed: string[] = [];
  readonly log = new RecordingLog();
  mayServe = true;
  /** `undefined` while no quorum has been heard. */
  agreedTime: TimeBounds | undefined = { earliest: this.clock.wall(), latest: this.clock.wall() };
  failure: Error | undefined;
  readonly #stores = new Map<string, { messages: Channel }>();
  readonly expiring = new Expiry({
    machine: { state: { channels: this.channels }, changes: this.changes },
    recorder: { channels: this.#stores },
    journal: this.#journal(),
    clock: new ClusterTime({ clock: this.clock, log: this.log, cluster: this, ...NO_TIME }),
    log: this.log,
  } as never);

  channel(name: string, maxAge: bigint): Channel {
    const channel = new Channel(name, { maxAge }, this.changes);
    this.channels.set(name, channel);
    this.#stores.set(name, { messages: channel });
    return channel;
  }

  #journal() {
    // deno-lint-ignore no-this-alias
    const fixture = this;
    return {
      get mayServe() {
        return fixture.mayServe;
      },
      commit(operations: readonly Operation[]) {
        if (fixture.failure !== undefined) throw fixture.failure;
        for (const operation of operations) {
          assert.ok(operation.kind === "expire");
          const { channel, incarnation, first } = operation;
          fixture.proposed.push(`${channel}/${incarnation} before ${first} at ${fixture.clock.now()}`);
          fixture.channels.get(channel)!.first = first;
        }
        return operations.map(() => ({ kind: "done" }));
      },
    };
  }
}

Deno.test("expiry is proposed for messages older than the channel's maximum age", async () => {
  const fixture = new Fixture();
  const start = fixture.clock.wall();
  const foo = fixture.channel("foo", 5n * SECOND);
  for (let i = 0n; i < 4n; i++) foo.add(start + i * SECOND);
  fixture.channel("bar", 0n).add(start);
  fixture.channel("empty", SECOND);
  fixture.expiring.start();
  const begin = fixture.clock.now();
  await fixture.clock.advance(4_999);
  assert.deepEqual(fixture.proposed, []);
  await fixture.clock.advance(10_000);
  assert.deepEqual(
    fixture.proposed,
    [2, 3, 4, 5].map((first) => `foo/7 before ${first} at ${begin + 3_000 + first * 1_000}`),
  );
  assert.equal(fixture.channels.get("bar")!.first, 1);
});

Deno.test("a message expires in time, whenever it was stored and however long it lives", async () => {
  for (
    const [age, offset] of [[700_000, 5], [65_000, 5], [5_000, 130], [5_000, 777], [1_500, 999], [300, 1], [
      300,
      299,
    ]] as const
  ) {
    const fixture = new Fixture();
    const foo = fixture.channel("foo", BigInt(age) * 1_000_000n);
    fixture.expiring.start();
    await fixture.clock.advance(3_000 + offset);
    foo.add(fixture.clock.wall());
    const due = fixture.clock.now() + age;
    await fixture.clock.advance(age + 1_000);
    const [, at] = / at ([\d.]+)$/.exec(fixture.proposed.join("|"))!;
    assert.ok(Number(at) >= due && Number(at) < due + 30, `${age} ms after ${offset}: ${Number(at) - due} ms late`);
  }
});

Deno.test("messages of a busy channel expire in batches", async () => {
  const fixture = new Fixture();
  const foo = fixture.channel("foo", SECOND);
  const start = fixture.clock.wall();
  for (let i = 0n; i < 2_000n; i++) foo.add(start + i * 1_000_000n);
  fixture.expiring.start();
  await fixture.clock.advance(3_100);
  assert.equal(foo.count, 0);
  assert.ok(fixture.proposed.length >= 15 && fixture.proposed.length <= 22, `${fixture.proposed.length} proposals`);
});

Deno.test("messages that expire together are one proposal", async () => {
  const fixture = new Fixture();
  const foo = fixture.channel("foo", 2n * SECOND);
  for (let i = 0; i < 100; i++) foo.add(fixture.clock.wall());
  fixture.expiring.start();
  await fixture.clock.advance(3_000);
  assert.equal(fixture.proposed.length, 1);
  assert.equal(foo.count, 0);
});

Deno.test("nothing is proposed without the lease, and expiry resumes with it until stopped", async () => {
  const fixture = new Fixture();
  fixture.channel("foo", SECOND).add(fixture.clock.wall());
  fixture.mayServe = false;
  fixture.expiring.start();
  await fixture.clock.advance(5_000);
  assert.deepEqual(fixture.proposed, []);
  fixture.mayServe = true;
  await fixture.clock.advance(1_000);
  assert.equal(fixture.proposed.length, 1);
  fixture.expiring.stop();
  assert.equal(fixture.clock.nextAt, undefined);
});

Deno.test("while the time is uncertain, only its earliest value expires messages", async () => {
  const fixture = new Fixture();
  fixture.channel("foo", SECOND).add(fixture.clock.wall());
  const certain = fixture.agreedTime!;
  fixture.agreedTime = { ...certain, earliest: certain.earliest - 7_200n * SECOND };
  fixture.expiring.start();
  await fixture.clock.advance(5_000);
  assert.deepEqual(fixture.proposed, []);
  fixture.agreedTime = certain;
  await fixture.clock.advance(1_000);
  assert.equal(fixture.proposed.length, 1);
});

Deno.test("a message expires on time despite wall clock jumps", async () => {
  const fixture = new Fixture();
  const foo = fixture.channel("foo", 60n * SECOND);
  fixture.expiring.start();
  for (let i = 0; i < 100; i++) {
    foo.add(fixture.clock.wall());
    await fixture.clock.advance(100);
  }
  const later = fixture.agreedTime!.latest + 600n * SECOND;
  fixture.agreedTime = { earliest: later, latest: later };
  await fixture.clock.advance(48_000);
  assert.deepEqual(fixture.proposed, []);
  await fixture.clock.advance(6_000);
  assert.ok(foo.count < 100 && foo.count > 0, `${foo.count} left`);
  await fixture.clock.advance(10_000);
  assert.equal(foo.count, 0);
});

Deno.test("an uncommitted expiry is proposed again a second later", async () => {
  const fixture = new Fixture();
  fixture.channel("foo", SECOND).add(fixture.clock.wall());
  fixture.failure = new NotCommitted("unknown", "no quorum");
  fixture.expiring.start();
  await fixture.clock.advance(2_000);
  assert.deepEqual(fixture.proposed, []);
  assert.ok(fixture.log.lines.includes("DBG Expiry is put off: no quorum"));
  fixture.failure = undefined;
  await fixture.clock.advance(1_000);
  assert.equal(fixture.proposed.length, 1);
});

Deno.test("nothing expires while the database is unreachable, and the server continues", async () => {
  const fixture = new Fixture();
  const foo = fixture.channel("foo", SECOND);
  foo.add(fixture.clock.wall());
  const { sequenceAt } = foo;
  foo.sequenceAt = () => {
    throw new StoreFailed("full", "sql: away");
  };
  fixture.expiring.start();
  await fixture.clock.advance(5_000);
  assert.ok(fixture.log.lines.includes("DBG Expiry is put off: sql: away"));
  foo.sequenceAt = sequenceAt;
  await fixture.clock.advance(1_000);
  assert.equal(fixture.proposed.length, 1);
});

Deno.test("a resting channel is visited when the elapsed time leaps", async () => {
  const fixture = new Fixture();
  fixture.channel("foo", 60n * SECOND).add(fixture.clock.wall());
  const certain = fixture.agreedTime!;
  fixture.agreedTime = { ...certain, earliest: certain.earliest - 7_200n * SECOND };
  fixture.expiring.start();
  await fixture.clock.advance(100_000);
  assert.deepEqual(fixture.proposed, []);
  fixture.agreedTime = certain;
  await fixture.clock.advance(1_000);
  assert.equal(fixture.proposed.length, 1);
});
