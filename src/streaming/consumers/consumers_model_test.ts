/**
 * Random histories of STAN members and JetStream clients in one group: no message is lost or delivered after its ack.
 */
import fc from "fast-check";
import assert from "node:assert/strict";
import { inboxOf, MachineDriver } from "../../../tests/support/machine/machine_driver.ts";
import { rounds } from "../../../tests/support/series.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { SECOND } from "../../protocol/jetstream/mod.ts";
import type { DeliveryFact, Operation } from "../../protocol/operations/operations.ts";
import { DeliveryReports } from "../../raft/delivery_reports.ts";
import { sharedDurable } from "../stan/shared_durables.ts";
import { decodeSnapshot } from "../snapshot/mod.ts";
import type { Consumer, Subscription } from "../core/state.ts";

const SETTINGS = { heartbeatInterval: 1_000_000_000, heartbeatTimeout: 100, heartbeatFailCount: 1_000_000 };

class Play {
  readonly driver: MachineDriver;
  /** The driver's follower, if there is one. */
  readonly follower: MachineDriver | undefined;
  /** The messages whose ack every later leader knows of. */
  readonly settled = new Set<number>();
  readonly acked = new Set<number>();
  readonly seen = new Set<number>();
  readonly #log: (readonly [Operation, number] | { readonly facts: readonly DeliveryFact[] })[] = [];
  readonly #reports = new DeliveryReports(new VirtualClock(), (facts) => this.#log.push({ facts }) >= 0);
  #highestNumber = 0;
  #operations = 0;

  /** `single`: the consumer shares the durable of one client, not a group. */
  constructor(clustered: boolean, readonly single = false) {
    this.driver = new MachineDriver(SETTINGS);
    if (clustered) this.follower = new MachineDriver(SETTINGS, false);
    const apply = this.driver.applyOnly.bind(this.driver);
    this.driver.applyOnly = (operation, index = ++this.#operations) => {
      this.#report();
      const outcome = apply(operation, index);
      this.#log.push([operation, index]);
      this.#takeFacts();
      return outcome;
    };
    for (const client of ["a", "b"]) this.driver.connect(client);
    this.driver.stream();
    if (single) this.join("a");
    this.driver.consumer(
      "c",
      { ack_wait: SECOND },
      single ? sharedDurable({ clientId: "a", durableName: "c" }) : undefined,
    );
  }

  join(client: string): void {
    const group = this.single ? {} : { group: "c" };
    this.driver.subscribe({ client, durable: "c", inFlight: 3, ackWait: 1_000, ...group });
  }

  get consumer(): Consumer {
    return this.driver.channel().consumers.get("c")!;
  }

  get members(): Subscription[] {
    return this.consumer.group.members.filter((member) => member !== this.consumer.sub);
  }

  /** Replicates everything so far to the follower through the log. */
  #report(): void {
    this.#takeFacts();
    this.#reports.flush();
    for (const sequence of this.acked) this.settled.add(sequence);
  }

  #takeFacts(): void {
    for (const news of this.driver.news.splice(0)) this.#reports.add(...news);
  }

  /** Checks the deliveries since the last call. */
  look(): void {
    this.driver.settle();
    for (const { inbox, sequence, number } of this.driver.deliveries.splice(0)) {
      assert.ok(!this.acked.has(sequence), `${sequence} came after its ack`);
      this.seen.add(sequence);
      if (inbox !== inboxOf(this.consumer)) continue;
      assert.ok(number > this.#highestNumber, `number ${number} after ${this.#highestNumber}`);
      this.#highestNumber = number;
    }
  }

  ack(subscription: Subscription, sequence: number, confirmed: boolean): void {
    if (!this.seen.has(sequence)) return;
    this.driver.ack(subscription, sequence);
    this.acked.add(sequence);
    if (confirmed) this.#report();
  }

  /** The follower takes over; what was not reported before is lost with the leader. */
  changeLeader(reported: boolean): void {
    const { driver, follower } = this;
    if (follower === undefined) return;
    if (reported) this.#report();
    else {
      this.#takeFacts();
      this.#reports.drop();
      // Consumer sequences that were not reported may be reused.
      this.#highestNumber = 0;
    }
    this.sync();
    for (const sequence of this.acked) if (!this.settled.has(sequence)) this.acked.delete(sequence);
    const snapshot = follower.machine.snapshot();
    driver.follow();
    driver.replaceMachine().restore(snapshot);
    follower.replaceMachine().restore(snapshot);
    driver.lead();
    this.look();
  }

  sync(): void {
    const { machine } = this.follower!;
    for (const entry of this.#log.splice(0)) {
      if ("facts" in entry) machine.learn(entry.facts);
      else machine.apply(entry[0], entry[1], 0);
    }
    machine.takeEffects();
  }

  /**
   * Pulls and acks until nothing is delivered, then checks that everything is acknowledged and the replicas are equal.
   */
  finish(): void {
    const { driver, consumer } = this;
    for (let quiet = 0; quiet < 5; quiet++) {
      driver.demand(consumer, 1_000);
      this.look();
      for (const member of consumer.group.members) {
        for (const sequence of [...member.pending.keys()]) {
          quiet = 0;
          this.ack(member, sequence, true);
        }
      }
      driver.advance(2_000);
      this.look();
    }
    for (let sequence = 1; sequence <= driver.channel().last; sequence++) {
      assert.ok(this.acked.has(sequence), `${sequence} was never acknowledged`);
    }
    assert.equal(consumer.group.redeliveries.size, 0);
    if (this.follower === undefined) return;
    this.#report();
    this.sync();
    assert.deepEqual(stateOf(this.follower), stateOf(driver));
  }
}

/** The replicated state. A follower knows the last consumer sequence only as far as it was reported. */
function stateOf({ machine }: MachineDriver): unknown {
  const snapshot = decodeSnapshot(machine.snapshot());
  for (const { consumers } of snapshot.channels.flatMap(({ groups }) => groups)) consumers[0]!.delivered = 0;
  return snapshot;
}

class Step implements fc.Command<object, Play> {
  constructor(readonly what: string, readonly act: (play: Play) => void) {}
  check(): boolean {
    return true;
  }
  run(_model: object, play: Play): void {
    this.act(play);
    play.look();
  }
  toString(): string {
    return this.what;
  }
}

function step<T>(name: string, values: fc.Arbitrary<T>, act: (play: Play, value: T) => void): fc.Arbitrary<Step> {
  return values.map((value) => new Step(`${name}(${JSON.stringify(value)})`, (play) => act(play, value)));
}

/** Picks a group member, possibly the consumer's subscription, and one of its pending messages. */
function pick({ consumer }: Play, member: number, message: number): [Subscription, number | undefined] {
  const { members } = consumer.group;
  const subscription = members[member % members.length]!;
  const pending = [...subscription.pending.keys()];
  return [subscription, pending[message % Math.max(1, pending.length)]];
}

const small = fc.nat({ max: 20 });
const steps = [
  step("publish", fc.integer({ min: 1, max: 8 }), ({ driver }, count) => driver.publish(count)),
  step("pull", fc.nat({ max: 6 }), ({ driver, consumer }, count) => driver.demand(consumer, count)),
  step("join", fc.constantFrom("a", "b"), (play, client) => play.join(play.single ? "a" : client)),
  step("leave", fc.record({ which: small, remove: fc.boolean() }), ({ driver, members }, { which, remove }) => {
    const member = members[which % Math.max(1, members.length)];
    if (member !== undefined) driver.unsubscribe(member, remove);
  }),
  step("ack", fc.record({ member: small, message: small, confirmed: fc.boolean() }), (play, value) => {
    const [subscription, sequence] = pick(play, value.member, value.message);
    if (sequence !== undefined) play.ack(subscription, sequence, value.confirmed);
  }),
  step("ack of another's", fc.record({ member: small, message: small }), (play, value) => {
    const [, sequence] = pick(play, value.member, value.message);
    if (sequence !== undefined) play.ack(play.consumer.sub, sequence, false);
  }),
  step("nak", fc.record({ member: small, message: small, wait: fc.constantFrom(0, 300) }), (play, value) => {
    const [, sequence] = pick(play, value.member, value.message);
    if (sequence !== undefined) play.driver.machine.postpone(play.consumer, sequence, value.wait, play.driver.now);
  }),
  step("advance", fc.constantFrom(1, 120, 700, 1_100, 3_000), ({ driver }, millis) => driver.advance(millis)),
];
const restart = step("restart", fc.constantFrom(0, 2_000), ({ driver }, later) => void driver.restart(later));
const changeLeader = step("change leader", fc.boolean(), (play, reported) => play.changeLeader(reported));

function explore(clustered: boolean, choice: readonly fc.Arbitrary<Step>[], single = false): void {
  fc.assert(
    fc.property(fc.commands([...choice], { maxCommands: 50, size: "max" }), (commands) => {
      const play = new Play(clustered, single);
      fc.modelRun(() => ({ model: {}, real: play }), commands);
      play.finish();
    }),
    { numRuns: rounds(100, 2_000), seed: Number(Deno.env.get("MODEL_SEED") ?? 20) },
  );
}

Deno.test("model: standalone, with restarts, STAN members and JetStream clients share a group's messages", () => {
  explore(false, [...steps, ...steps, restart]);
});

Deno.test("model: replicas end equal, and a new leader delivers nothing whose ack was confirmed", () => {
  explore(true, [...steps, ...steps, changeLeader]);
});

Deno.test("model: standalone, the client of a durable and JetStream clients share its messages", () => {
  explore(false, [...steps, ...steps, restart], true);
});

Deno.test("model: replicas agree on a durable that its client and JetStream clients share", () => {
  explore(true, [...steps, ...steps, changeLeader], true);
});
