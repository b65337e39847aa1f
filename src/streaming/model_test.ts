import fc from "fast-check";
import assert from "node:assert/strict";
import { MachineDriver, type SubscribeOptions } from "../../tests/support/machine/machine_driver.ts";
import { checkConditions, checkNextAttempts } from "../../tests/support/stan/condition_check.ts";
import { type Expectation, Ledger, startAfter } from "../../tests/support/machine/machine_ledger.ts";
import { rounds } from "../../tests/support/series.ts";
import { VirtualClock } from "../../tests/support/virtual/virtual_clock.ts";
import { StartPosition } from "../protocol/messages/client_messages.ts";
import type { DeliveryFact, Operation } from "../protocol/operations/operations.ts";
import { DeliveryReports } from "../raft/delivery_reports.ts";
import { decodeSnapshot, type SnapshotWriter } from "./snapshot/mod.ts";
import type { Subscription } from "./core/state.ts";

const SETTINGS = { heartbeatInterval: 1_000, heartbeatTimeout: 100, heartbeatFailCount: 1_000_000 };
const CLIENTS = ["a", "b", "c"];
const POSITIONS = [
  StartPosition.newOnly,
  StartPosition.lastReceived,
  StartPosition.sequence,
  StartPosition.first,
];

/** What reaches a follower, in order. */
type Entry = { readonly operation: Operation; readonly index: number } | { readonly facts: readonly DeliveryFact[] };

/** A driver, its follower where there is one, and what its subscribers may expect. */
class Simulation {
  readonly driver: MachineDriver;
  readonly ledger = new Ledger();
  /** Clients that do not respond to heartbeats. */
  readonly deaf = new Set<string>();
  /** Clients that left their last heartbeat unanswered. */
  readonly silent = new Set<string>();
  follower: MachineDriver | undefined;
  /** The conditions in which subscriptions were seen. */
  readonly conditions: Set<string>;
  readonly log: Entry[] = [];
  /** Whether the next operation reaches followers before the reports of earlier deliveries. */
  overtakes = false;
  readonly #reports = new DeliveryReports(
    new VirtualClock(),
    (facts) => this.log.push({ facts }) >= 0,
  );

  constructor(clustered: boolean, conditions: Set<string>) {
    this.conditions = conditions;
    this.driver = new MachineDriver({ ...SETTINGS, flagUncertain: clustered });
    if (clustered) this.#replicate();
    for (const client of CLIENTS) this.driver.connect(client);
    this.driver.publish(3);
    this.settle();
  }

  /** Finishes the current snapshot, checks that it equals the state at its start, and begins another. */
  snapshot(): void {
    this.#endSnapshot();
    for (const driver of [this.driver, this.follower]) {
      if (driver === undefined) continue;
      const { machine } = driver;
      this.#written.push({ at: machine.snapshot(), writing: machine.beginSnapshot() });
    }
  }

  #endSnapshot(): void {
    for (const { at, writing } of this.#written.splice(0)) {
      while (writing.step());
      assert.deepEqual(writing.finish(), at);
    }
  }

  readonly #written: { readonly at: Uint8Array; readonly writing: SnapshotWriter }[] = [];

  /** Whether the store belongs to the current machine. A previous leader's store may differ. */
  get ownStore(): boolean {
    return this.follower === undefined;
  }

  get online(): Subscription[] {
    return [...this.driver.channel().byAckInbox.values()];
  }

  pick(i: number): Subscription | undefined {
    const { online } = this;
    return online[i % Math.max(1, online.length)];
  }

  /** Replies to heartbeats, runs the delivery rounds and checks the outcome against the ledger. */
  settle(): void {
    for (const client of this.driver.heartbeats.splice(0)) {
      const isDeaf = this.deaf.has(client);
      if (isDeaf) this.silent.add(client);
      else this.silent.delete(client);
      this.driver.heartbeat(client, !isDeaf);
    }
    this.driver.settle();
    this.ledger.check(this.driver);
    for (const name of checkConditions(this)) this.conditions.add(name);
    this.#takeFacts();
  }

  /** A group or durable that is known already keeps its expectation; others get one from their start. */
  subscribe(
    options:
      & Required<Pick<SubscribeOptions, "client" | "group" | "durable" | "position" | "sequence">>
      & SubscribeOptions,
  ): void {
    const { driver } = this;
    const stored = driver.channels.get("foo")!;
    const name = this.nameOf(options);
    const known = this.#known(options);
    const start = startAfter(options.position, options.sequence, stored.first, stored.times.length);
    const expected: Expectation = known ??
      {
        name,
        isGroup: options.group !== "",
        startAfter: start,
        seen: new Set(),
        acked: new Set(),
        forgiven: new Set(),
        highest: 0,
      };
    const operation = driver.admit(options);
    if (typeof operation === "string") return;
    this.ledger.attach(operation.inbox, expected);
    const outcome = driver.applyOnly(operation);
    assert.equal(outcome.kind, "subscribed");
    const subscription = [...driver.channel().byAckInbox.values()].find((each) =>
      each.ackInbox === operation.ackInbox
    )!;
    if (options.start !== false) driver.machine.started(subscription, driver.now);
    this.settle();
  }

  nameOf({ client, group, durable }: SubscribeOptions): string {
    if (group !== "") return durable === "" ? group! : `${durable}:${group}`;
    return durable === "" ? "plain" : `${client}-${durable}`;
  }

  /** Returns the expectation of the group or durable that these options join or resume. */
  #known(options: SubscribeOptions): Expectation | undefined {
    const channel = this.driver.channel();
    const name = this.nameOf(options);
    const existing = options.group !== ""
      ? channel.groups.get(name)?.members[0] ?? channel.groups.get(name)?.placeholder
      : channel.durables.get(`${options.client}-foo-${options.durable}`);
    return existing === undefined ? undefined : this.ledger.of(existing.inbox);
  }

  acknowledge(subscription: Subscription, sequence: number): void {
    const expected = this.ledger.of(subscription.inbox)!;
    const holder = subscription.group?.members.find((each) => each.pending.has(sequence)) ?? subscription;
    if (!holder.pending.has(sequence) || !expected.seen.has(sequence)) return;
    expected.acked.add(sequence);
    this.driver.ack(subscription, sequence);
    this.settle();
  }

  #replicate(): void {
    const { driver } = this;
    this.follower = new MachineDriver({ ...SETTINGS, flagUncertain: true }, false);
    const apply = driver.applyOnly.bind(driver);
    driver.applyOnly = (operation, index) => {
      this.#takeFacts();
      if (!this.overtakes) this.#reports.flush();
      this.overtakes = false;
      const outcome = apply(operation, index);
      this.log.push({ operation, index: this.#operations++ });
      this.#takeFacts();
      return outcome;
    };
  }

  #operations = 1;

  #takeFacts(): void {
    for (const news of this.driver.news.splice(0)) if (this.follower !== undefined) this.#reports.add(...news);
  }

  /** Brings the follower up to date. */
  sync(): void {
    this.#takeFacts();
    this.#reports.flush();
    for (const entry of this.log.splice(0)) {
      if ("facts" in entry) this.follower!.machine.learn(entry.facts);
      else this.follower!.machine.apply(entry.operation, entry.index, 0);
    }
    this.follower!.machine.takeEffects();
  }

  /**
   * The follower takes over without the last `lost` reports and the unsent ones. A new node follows it.
   */
  changeLeader(lost: number): void {
    if (lost > 0) this.#reports.drop();
    for (; lost > 0 && this.log.length > 0 && "facts" in this.log[this.log.length - 1]!; lost--) this.log.pop();
    this.sync();
    const snapshot = this.follower!.machine.snapshot();
    this.driver.follow();
    // Both ways to become a leader: having followed, and having been restored from a snapshot.
    if (lost % 2 === 0) this.driver.machine = this.follower!.machine;
    else this.driver.replaceMachine().restore(snapshot);
    this.follower!.replaceMachine().restore(snapshot);
    this.ledger.forgive();
    this.driver.lead();
    this.settle();
  }

  /** Clears all faults and acks until nothing more is delivered. */
  finish(): void {
    this.#endSnapshot();
    const { driver, ledger } = this;
    this.deaf.clear();
    driver.broken.clear();
    driver.unreadable.clear();
    for (const each of this.online) if (!each.initialised) driver.machine.started(each, driver.now);
    this.settle();
    for (const each of [...driver.channel().subscriptions.values()]) if (each.offline) this.#resume(each);
    for (let quiet = 0, round = 0; quiet < 12 && round < 1_000; round++) {
      checkNextAttempts(this, 1_000);
      this.settle();
      quiet++;
      for (const each of this.online) {
        for (const sequence of [...each.pending.keys()]) {
          quiet = 0;
          if (!each.unsent.has(sequence)) this.acknowledge(each, sequence);
        }
      }
    }
    for (const each of this.online) assert.equal(each.pending.size, 0, `pending of ${each.id}`);
    const expected = new Set(this.online.map((each) => ledger.of(each.inbox)!));
    ledger.checkComplete(expected, driver.channel().last);
    assert.deepEqual(driver.wakeUps.filter((key) => key.startsWith("ack/")), []);
    if (this.follower === undefined) return;
    this.sync();
    const [follower, leader] = [this.follower, driver].map(({ machine }) => decodeSnapshot(machine.snapshot()));
    assert.deepEqual(follower, leader);
  }

  #resume(offline: Subscription): void {
    const [durable = "", group = ""] = offline.group === undefined
      ? [offline.durableName]
      : offline.group.name.split(":");
    const client = offline.group === undefined ? offline.clientId : "a";
    if (!this.driver.machine.state.clients.has(client)) this.driver.connect(client);
    this.subscribe({ client, group, durable, position: 0, sequence: 0, inFlight: 5, ackWait: 1_000 });
  }
}

const USUAL_CONDITIONS = [
  "client_silent",
  "full",
  "idle",
  "offline",
  "redelivery_due",
  "starting",
  "waiting_for_acks",
];

/** One step of a run; `what` shows in counterexamples. */
class Step implements fc.Command<object, Simulation> {
  constructor(readonly what: string, readonly act: (sim: Simulation) => void) {}
  check(): boolean {
    return true;
  }
  run(_model: object, sim: Simulation): void {
    this.act(sim);
    sim.settle();
  }
  toString(): string {
    return this.what;
  }
}

function step<T>(name: string, values: fc.Arbitrary<T>, act: (sim: Simulation, value: T) => void): fc.Arbitrary<Step> {
  return values.map((value) => new Step(`${name}(${JSON.stringify(value)})`, (sim) => act(sim, value)));
}

const small = fc.nat({ max: 30 });
const optionSets = fc.record({
  client: fc.constantFrom(...CLIENTS),
  group: fc.constantFrom("", "", "g", "h"),
  durable: fc.constantFrom("", "d"),
  position: fc.constantFrom(...POSITIONS),
  sequence: fc.nat({ max: 40 }),
  inFlight: fc.integer({ min: 1, max: 5 }),
  ackWait: fc.constantFrom(1_000, 2_000, 5_000),
  start: fc.constantFrom(true, true, true, false),
});

const steps = [
  step("publish", fc.integer({ min: 1, max: 12 }), ({ driver }, count) => driver.publish(count)),
  step("subscribe", optionSets, (sim, options) => {
    if (!sim.driver.machine.state.clients.has(options.client)) sim.driver.connect(options.client);
    sim.subscribe(options);
  }),
  step("start", small, ({ driver, online }, i) => {
    const waiting = online.filter((each) => !each.initialised);
    const chosen = waiting[i % Math.max(1, waiting.length)];
    if (chosen !== undefined) driver.machine.started(chosen, driver.now);
  }),
  step("ack", fc.record({ sub: small, which: small, count: fc.integer({ min: 1, max: 6 }) }), (sim, value) => {
    const subscription = sim.pick(value.sub);
    const pending = [...subscription?.pending.keys() ?? []];
    for (let i = 0; i < value.count && pending.length > 0; i++) {
      const [sequence] = pending.splice((value.which + 7 * i) % pending.length, 1);
      if (subscription!.unsent.has(sequence!)) continue;
      sim.acknowledge(subscription!, sequence!);
    }
  }),
  step("ack for another member", fc.record({ sub: small, other: small }), (sim, { sub, other }) => {
    const subscription = sim.pick(sub);
    const members = subscription?.group?.members ?? [];
    const member = members[other % Math.max(1, members.length)];
    const [sequence] = member?.pending.keys() ?? [];
    if (sequence !== undefined && !member!.unsent.has(sequence)) sim.acknowledge(subscription!, sequence);
  }),
  step(
    "advance",
    fc.constantFrom(1, 15, 120, 700, 1_100, 3_000, 9_000),
    (sim, millis) => checkNextAttempts(sim, millis),
  ),
  step("leave", fc.record({ sub: small, remove: fc.boolean(), overtakes: fc.boolean() }), (sim, value) => {
    const subscription = sim.pick(value.sub);
    sim.overtakes = value.overtakes;
    if (subscription !== undefined) sim.driver.unsubscribe(subscription, value.remove);
  }),
  step(
    "disconnect",
    fc.record({ client: fc.constantFrom(...CLIENTS), overtakes: fc.boolean() }),
    (sim, value) => {
      sim.overtakes = value.overtakes;
      sim.driver.disconnect(value.client);
    },
  ),
  step("replace", fc.constantFrom(...CLIENTS), ({ driver }, client) => driver.connect(client, { replace: true })),
  step(
    "deaf",
    fc.constantFrom(...CLIENTS),
    ({ deaf }, client) => deaf.has(client) ? deaf.delete(client) : deaf.add(client),
  ),
];

const snapshot = step("snapshot", fc.constant(0), (sim) => sim.snapshot());

const faults = [
  step("break", small, (sim, i) => {
    const { broken } = sim.driver;
    const inbox = sim.pick(i)?.inbox;
    sim.ledger.anyBroken = true;
    if (broken.size > 1) broken.clear();
    else if (inbox !== undefined) broken.add(inbox);
  }),
  step("unreadable", fc.boolean(), ({ driver, ledger }, on) => {
    ledger.anyBroken = true;
    if (on) driver.unreadable.add("foo");
    else driver.unreadable.clear();
  }),
  step("drop", small, ({ driver, ledger }, i) => {
    const sequence = i % driver.channel().last + 1;
    driver.drop(sequence);
    ledger.gone.add(sequence);
  }),
  step("evict", fc.integer({ min: 1, max: 4 }), ({ driver, ledger }, count) => {
    const stored = driver.channels.get("foo")!;
    for (; count > 0 && stored.first <= stored.times.length; count--) ledger.gone.add(stored.first++);
  }),
];

const restart = step("restart", fc.constantFrom(0, 100, 5_000), ({ driver }, later) => void driver.restart(later));
const changeLeader = step("change leader", fc.nat({ max: 8 }), (sim, lost) => sim.changeLeader(lost));
const sync = step("sync", fc.constant(0), (sim) => sim.sync());

/** Returns the conditions in which subscriptions were seen. */
function explore(clustered: boolean, choice: readonly fc.Arbitrary<Step>[], runs: number): Set<string> {
  const conditions = new Set<string>();
  const seed = Number(Deno.env.get("MODEL_SEED") ?? 20);
  fc.assert(
    fc.property(fc.commands([...choice], { maxCommands: 60, size: "max" }), (commands) => {
      const sim = new Simulation(clustered, conditions);
      fc.modelRun(() => ({ model: {}, real: sim }), commands);
      sim.finish();
    }),
    { numRuns: runs, seed },
  );
  return conditions;
}

Deno.test("model: standalone, with restarts, no subscriber loses messages, stalls or is flooded", () => {
  const conditions = explore(false, [...steps, ...steps, restart, snapshot], rounds(100, 1_000));
  assert.deepEqual([...conditions].sort(), USUAL_CONDITIONS);
});

Deno.test("model: standalone, failing inboxes and unreadable or removed messages lose no stored message", () => {
  const conditions = explore(false, [...steps, ...steps, ...faults, restart, snapshot], rounds(100, 1_000));
  assert.ok(conditions.has("send_failed"));
});

Deno.test("model: replicas end equal, and a new leader serves every subscription", () => {
  explore(true, [...steps, ...steps, sync, changeLeader, snapshot, snapshot], rounds(100, 1_000));
});
