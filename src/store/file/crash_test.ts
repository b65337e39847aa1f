/**
 * Simulates a power loss or kill at every file call of recorded workloads. Recovery must find every flushed message, in
 * order, and nothing that was not written.
 */
import assert from "node:assert/strict";
import { silentLog } from "../../ports/log.ts";
import type { ChannelStore, RecoveredState, Store } from "../../ports/store.ts";
import { MemoryFiles, randomSurvival } from "../../../tests/support/virtual/memory_files.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { TestClock } from "../../../tests/support/store/store_place.ts";
import {
  clientOf,
  limitsWith,
  messagesOf,
  put,
  startWhole as start,
  subscriptionOf,
  textOf,
} from "../../../tests/support/store/store_messages.ts";
import { openFileStore, type OpenFileStoreOptions } from "./file_store.ts";
import { rounds } from "../../../tests/support/series.ts";

/** A channel as the workload knows it. */
interface Model {
  readonly name: string;
  store: ChannelStore;
  appended: number;
  flushed: number;
  /** The operations on its subscriptions, as strings, and how many of them are flushed. */
  readonly operations: Operation[];
  flushedOperations: number;
  lastId: number;
}

interface Operation {
  readonly kind: "create" | "update" | "delete" | "pending" | "ack";
  readonly id: number;
  readonly sequence: number;
}

interface Fixture {
  readonly files: MemoryFiles;
  readonly models: Map<string, Model>;
  /** The channel is being created or removed, and is not checked. */
  changing: string | undefined;
  readonly clients: Set<string>;
}

const NAMES = ["a", "b.c", "d"];

/** A slow disk, on which fsyncs are asynchronous. */
class SlowClock extends TestClock {
  #asked = 0;
  override now(): number {
    return super.now() + ++this.#asked;
  }
}

/** What a crash at this moment leaves of a disk. */
type Crash = (files: MemoryFiles, random: SeededRandom) => MemoryFiles;

type Options = Partial<OpenFileStoreOptions> & { readonly slow?: boolean };

function open(files: MemoryFiles, { slow = false, ...options }: Options, random: SeededRandom): Store {
  const ports = { files, clock: slow ? new SlowClock() : new TestClock(), log: silentLog, random };
  return openFileStore({ ...options, directory: "/data" }, ports);
}

/** A message's payload, which identifies its channel and sequence and varies in size. */
function payload(channel: string, sequence: number): string {
  return `${channel}/${sequence}/`.padEnd(10 + (sequence * 37) % 160, "x");
}

class Workload {
  readonly #random: SeededRandom;
  readonly #fixture: Fixture;
  readonly #store: Store;
  #now = 0;

  constructor(fixture: Fixture, store: Store, random: SeededRandom) {
    this.#fixture = fixture;
    this.#store = store;
    this.#random = random;
  }

  async run(steps: number): Promise<void> {
    for (let step = 0; step < steps; step++) await this.#step();
  }

  async #step(): Promise<void> {
    const name = this.#random.pick(NAMES);
    const model = this.#fixture.models.get(name);
    if (model === undefined) return await this.#create(name);
    const dice = this.#random.below(100);
    if (dice < 40) this.#append(model, this.#random.between(1, 8));
    else if (dice < 65) await this.#flush(model);
    else if (dice < 85) this.#subscribe(model);
    else if (dice < 90) model.store.messages.evictBefore(model.store.messages.first + this.#random.below(4));
    else if (dice < 94) await this.#store.maintain(this.#now += 1100);
    else if (dice < 96) await this.#store.addClient(clientOf(this.#addClient()));
    else if (dice < 97) await this.#remove(model);
    else await this.#flushAll();
  }

  #addClient(): string {
    const id = `client ${this.#fixture.clients.size}`;
    this.#fixture.clients.add(id);
    return id;
  }

  async #create(name: string): Promise<void> {
    this.#fixture.changing = name;
    const store = await this.#store.createChannel(name);
    this.#fixture.models.set(name, {
      name,
      store,
      appended: 0,
      flushed: 0,
      operations: [],
      flushedOperations: 0,
      lastId: 0,
    });
    this.#fixture.changing = undefined;
  }

  async #remove(model: Model): Promise<void> {
    this.#fixture.changing = model.name;
    this.#fixture.models.delete(model.name);
    await this.#store.deleteChannel(model.name);
    this.#fixture.changing = undefined;
  }

  #append(model: Model, count: number): void {
    for (let i = 0; i < count; i++) {
      const sequence = ++model.appended;
      put(model.store.messages, model.name, sequence, payload(model.name, sequence));
    }
  }

  async #flush(model: Model): Promise<void> {
    const { appended } = model;
    const operations = model.operations.length;
    await model.store.messages.flush();
    model.flushed = appended;
    await model.store.subscriptions.flush();
    model.flushedOperations = operations;
  }

  async #flushAll(): Promise<void> {
    await Promise.all([...this.#fixture.models.values()].map((model) => this.#flush(model)));
  }

  #subscribe(model: Model): void {
    const { subscriptions } = model.store;
    const id = this.#random.between(1, model.lastId + 1);
    const sequence = this.#random.between(1, 30);
    const kind = id > model.lastId
      ? "create"
      : this.#random.pick(["pending", "pending", "pending", "ack", "ack", "update", "delete"] as const);
    model.operations.push({ kind, id, sequence });
    if (kind === "create") {
      model.lastId = id;
      subscriptions.create(subscriptionOf(id));
    } else if (kind === "update") subscriptions.update(subscriptionOf(id, { lastSent: sequence, isClosed: true }));
    else if (kind === "delete") subscriptions.delete(id);
    else if (kind === "pending") subscriptions.addPending(id, sequence);
    else subscriptions.acknowledge(id, sequence);
  }
}

/** The subscriptions that recovery should return after some operations. */
function subscriptionsAfter(operations: readonly Operation[]): string {
  const found = new Map<number, { closed: boolean; lastSent: number; pending: Set<number> }>();
  for (const { kind, id, sequence } of operations) {
    const known = found.get(id);
    if (kind === "create") found.set(id, { closed: false, lastSent: 0, pending: new Set() });
    else if (kind === "update") {
      found.set(id, { closed: true, lastSent: sequence, pending: known?.pending ?? new Set() });
    } else if (kind === "delete") found.delete(id);
    else if (kind === "ack") known?.pending.delete(sequence);
    else if (known !== undefined) {
      known.pending.add(sequence);
      known.lastSent = Math.max(known.lastSent, sequence);
    }
  }
  return describe(
    [...found].map(([id, { closed, lastSent, pending }]) => ({ id, closed, lastSent, pending: [...pending] })),
  );
}

function describe(list: { id: number; closed: boolean; lastSent: number; pending: readonly number[] }[]): string {
  return list.sort((a, b) => a.id - b.id)
    .map(({ id, closed, lastSent, pending }) => `${id} ${closed} ${lastSent} [${[...pending].sort((a, b) => a - b)}]`)
    .join("; ");
}

/** Checks the recovered state against the workload's state at the crash. */
async function check(fixture: Fixture, state: RecoveredState): Promise<void> {
  for (const { name, store, appended, flushed, operations, flushedOperations } of fixture.models.values()) {
    if (name === fixture.changing) continue;
    const recovered = state.channels.get(name);
    assert.ok(recovered !== undefined, `channel ${name} is missing`);
    const { messages } = recovered.store;
    const context =
      `${name}: ${messages.first} to ${messages.last}, flushed ${flushed}, evicted below ${store.messages.first}`;
    assert.ok(messages.last <= appended, context);
    assert.ok(messages.last >= flushed, context);
    if (flushed > 0) assert.ok(messages.first <= Math.max(store.messages.first, 1), context);
    const found = await messagesOf(messages, Math.max(1, messages.first));
    assert.equal(found.length, messages.count, context);
    let next = Math.max(messages.first, store.messages.first);
    for (const message of found) {
      assert.equal(textOf(message), payload(name, message.sequence), context);
      // Some evicted messages may reappear.
      if (message.sequence >= store.messages.first) assert.equal(message.sequence, next++, context);
    }
    const subscriptions = describe(
      recovered.subscriptions.map(({ state, pending }) => ({
        id: state.id,
        closed: state.isClosed,
        lastSent: state.lastSent,
        pending,
      })),
    );
    const possible = [];
    for (let end = flushedOperations; end <= operations.length; end++) {
      possible.push(subscriptionsAfter(operations.slice(0, end)));
    }
    assert.ok(possible.includes(subscriptions), `${context}: ${subscriptions} is none of ${possible.join(" | ")}`);
  }
  for (const name of state.channels.keys()) assert.ok(fixture.models.has(name) || name === fixture.changing, name);
  for (const { id } of state.clients) assert.ok(fixture.clients.has(id));
}

/** Recovers, checks, goes on, loses power again, and recovers. */
async function checkRecovery(
  fixture: Fixture,
  disk: MemoryFiles,
  options: Options,
  chance: SeededRandom,
  crash: Crash,
): Promise<void> {
  const random = new SeededRandom(9);
  const again: MemoryFiles[] = [];
  disk.onCall = () => {
    if (chance.chance(0.05) && again.length < 2) again.push(crash(disk, chance));
    return undefined;
  };
  const store = open(disk, options, random);
  const state = await start(store);
  await check(fixture, state);
  const lasts = await goOn(state);
  // Drop the caches, so that reads come from the files.
  for (const now of [1, 3000, 6000]) await store.maintain(now);
  await checkFilled(state, lasts);
  await store.close();
  disk.onCall = undefined;
  const reopened = open(disk, options, random);
  await checkFilled(await start(reopened), lasts);
  await reopened.close();
  for (const disk of again) {
    const third = open(disk, options, random);
    const found = await start(third);
    if (found.channels.size > 0) await check(withMore(fixture, state, lasts), found);
    await third.close();
  }
}

/** Adds three messages to each channel. Returns the last sequence of each. */
async function goOn(state: RecoveredState): Promise<Map<string, number>> {
  const lasts = new Map<string, number>();
  for (const [name, { store: { messages } }] of state.channels) {
    for (let i = 1; i <= 3; i++) {
      const sequence = messages.last + 1;
      put(messages, name, sequence, payload(name, sequence));
    }
    await messages.flush();
    lasts.set(name, messages.last);
  }
  return lasts;
}

async function checkFilled({ channels }: RecoveredState, lasts: Map<string, number>): Promise<void> {
  for (const [name, last] of lasts) {
    const { messages } = channels.get(name)!.store;
    const found = await messagesOf(messages, messages.first);
    assert.deepEqual(found.map(textOf), found.map((message) => payload(name, message.sequence)));
    assert.equal(found.length, messages.count);
    assert.equal(found.at(-1)!.sequence, last);
  }
}

/** The expected state after the channels have advanced to these sequences. Their evictions may not be durable. */
function withMore(fixture: Fixture, { channels }: RecoveredState, lasts: Map<string, number>): Fixture {
  const models = new Map<string, Model>();
  for (const [name, model] of fixture.models) {
    const first = channels.get(name)?.store.messages.first ?? 0;
    const store = { messages: { first: Math.max(first, model.store.messages.first) } } as ChannelStore;
    models.set(name, { ...model, store, appended: Math.max(model.appended, lasts.get(name) ?? 0) });
  }
  return { ...fixture, models };
}

/** Runs a workload and snapshots the disk as a crash at its calls would leave it. Returns the number of snapshots. */
async function crashEverywhere(
  seed: number,
  options: Options,
  steps: number,
  crash: Crash,
): Promise<number> {
  const random = new SeededRandom(seed);
  const chance = random.fork();
  const files = new MemoryFiles();
  const fixture: Fixture = { files, models: new Map(), changing: undefined, clients: new Set() };
  const store = open(files, options, random.fork());
  await start(store);
  const disks: { readonly disk: MemoryFiles; readonly fixture: Fixture }[] = [];
  files.onCall = (call) => {
    if (call.kind !== "open") disks.push({ disk: crash(files, chance), fixture: snapshot(fixture) });
    return undefined;
  };
  await new Workload(fixture, store, random.fork()).run(steps);
  files.onCall = undefined;
  await store.close();
  for (let i = 0; i < disks.length; i += rounds(3, 1)) {
    const { disk, fixture } = disks[i]!;
    await checkRecovery(fixture, disk, options, chance, crash);
  }
  return disks.length;
}

function snapshot(fixture: Fixture): Fixture {
  const models = new Map<string, Model>();
  for (const [name, model] of fixture.models) {
    const { first, last, count } = model.store.messages;
    const store = { messages: { first, last, count } } as ChannelStore;
    models.set(name, { ...model, store, operations: [...model.operations] });
  }
  return { ...fixture, models, clients: new Set(fixture.clients) };
}

const TINY = {
  bufferSize: 300,
  sliceMaxBytes: 700,
  fileDescriptorsLimit: 2,
  compactMinSize: 200,
  compactInterval: 1,
  compactFragmentation: 20,
  limits: limitsWith({ maxBytes: 3000 }),
};

interface Kind {
  readonly name: string;
  readonly options: Options;
  /** Of the workload; 50 by default. */
  readonly steps?: number;
}

const KINDS: readonly Kind[] = [
  { name: "as usual", options: {} },
  { name: "syncing beside other work", options: { slow: true } },
  { name: "tiny buffers beside other work", options: { slow: true, bufferSize: 150 } },
  {
    name: "small slices and limits",
    steps: 30,
    options: { sliceMaxMessages: 5, limits: limitsWith({ maxMessages: 17 }) },
  },
  { name: "tiny buffers and slices", steps: 25, options: TINY },
  { name: "written at once", options: { bufferSize: 0 } },
  {
    name: "compacting all the time",
    options: { compactMinSize: 0, compactInterval: 1, compactFragmentation: 1, bufferSize: 100 },
  },
  { name: "with a write-ahead log", steps: 80, options: { walSegmentSize: 1 << 20 } },
  { name: "frequent checkpoints beside other work", steps: 80, options: { walSegmentSize: 1500, slow: true } },
  {
    name: "a write-ahead log, small slices and compaction",
    steps: 70,
    options: { ...TINY, bufferSize: 2000, sliceMaxBytes: 2000, compactMinSize: 0, walSegmentSize: 4000 },
  },
];

for (const { name, options, steps = 50 } of KINDS) {
  for (let seed = 1; seed <= rounds(1, 4); seed++) {
    Deno.test(`a power loss at any moment keeps what was flushed: ${name}, seed ${seed}`, async () => {
      const crashes = await crashEverywhere(
        seed,
        options,
        steps,
        (files, chance) => files.afterCrash(randomSurvival(chance)),
      );
      assert.ok(crashes > 40, `${crashes} crashes`);
    });
  }
  const sync = options.walSegmentSize !== undefined;
  Deno.test(`a kill at any moment keeps what was flushed, ${sync ? "with" : "without"} syncing: ${name}`, async () => {
    const crashes = await crashEverywhere(4, { ...options, sync }, rounds(50, 80), (files) => files.afterKill());
    assert.ok(crashes > 40, `${crashes} crashes`);
  });
}
