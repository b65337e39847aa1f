/**
 * Power losses and kills at every file call of random workloads that change logged files in all ways: truncation, erasure,
 * compaction, eviction, deletion and reuse of a name, and rollback on a full disk. No two messages have the same text, so a
 * stale replay shows.
 */
import assert from "node:assert/strict";
import { silentLog } from "../../ports/log.ts";
import { type ChannelStore, type Store, StoreFailed } from "../../ports/store.ts";
import { MemoryFiles, randomSurvival } from "../../../tests/support/virtual/memory_files.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { rounds } from "../../../tests/support/series.ts";
import { messagesOf, put, startWhole, textOf } from "../../../tests/support/store/store_messages.ts";
import { TestClock } from "../../../tests/support/store/store_place.ts";
import { openFileStore } from "./file_store.ts";

const NAMES = ["a", "b", "c"];

/** What recovery may find in a channel. */
interface Expected {
  /** By sequence, from 1. */
  texts: string[];
  /** The messages up to here must be there, unless they are {@link removed}. */
  flushed: number;
  removed: Set<number>;
}

/** A disk on which every fsync of a commit is asynchronous. */
class SlowClock extends TestClock {
  #asked = 0;
  override now(): number {
    return super.now() + ++this.#asked;
  }
}

function open(files: MemoryFiles, seed: number): Store {
  const random = new SeededRandom(seed);
  const clock = seed % 2 === 0 ? new SlowClock() : new TestClock();
  const options = { directory: "/data", walSegmentSize: random.pick([1500, 6000, 1 << 20]), sliceMaxMessages: 25 };
  return openFileStore(options, { files, clock, random, log: silentLog });
}

class Workload {
  /** Lacks a channel while it is being created or deleted. */
  readonly expected = new Map<string, Expected>();
  readonly #channels = new Map<string, ChannelStore>();
  isErasing = false;
  #texts = 0;
  #now = 0;

  constructor(readonly store: Store, readonly files: MemoryFiles, readonly random: SeededRandom) {}

  async step(): Promise<void> {
    const { random, store } = this;
    const name = random.pick(NAMES);
    const channel = this.#channels.get(name);
    if (channel === undefined) return await this.#create(name);
    const { messages } = channel;
    const expected = this.expected.get(name)!;
    const dice = random.below(100);
    const some = () => random.between(Math.max(messages.first, messages.last - 5), messages.last);
    if (dice < 35 || messages.count === 0) await this.#commit([channel]);
    else if (dice < 65) await this.#commit([...this.#channels.values()]);
    else if (dice < 70) await this.#commitOnFullDisk(channel);
    else if (dice < 77) await this.#truncate(channel, expected, some());
    else if (dice < 84) await this.#erase(channel, expected, some());
    else if (dice < 87) await this.#compact(channel, expected);
    else if (dice < 90) this.#evict(channel, expected, some());
    else if (dice < 95) await store.maintain(this.#now += 4000);
    else {
      this.expected.delete(name);
      this.#channels.delete(name);
      await store.deleteChannel(name);
    }
  }

  async #create(name: string): Promise<void> {
    this.#channels.set(name, await this.store.createChannel(name));
    this.expected.set(name, { texts: [], flushed: 0, removed: new Set() });
  }

  async #commit(channels: readonly ChannelStore[]): Promise<void> {
    for (const { name, messages } of channels) {
      const { texts } = this.expected.get(name)!;
      for (let left = this.random.between(1, 3); left > 0; left--) {
        const text = `${++this.#texts}`.padEnd(this.random.between(5, 120), ".");
        put(messages, name, texts.push(text), text);
      }
    }
    await Promise.all(channels.map(async ({ name, messages }) => {
      const expected = this.expected.get(name)!;
      try {
        await messages.flush();
        expected.flushed = expected.texts.length;
      } catch (error) {
        if (!(error instanceof StoreFailed && error.code === "full")) throw error;
        expected.texts.length = expected.flushed;
      }
    }));
  }

  async #commitOnFullDisk(channel: ChannelStore): Promise<void> {
    this.files.capacity = this.files.used + this.random.below(250);
    await this.#commit([channel]);
    this.files.capacity = Infinity;
    // A log that could not be written comes back.
    if (this.random.chance(0.5)) await this.store.maintain(this.#now += 60_000);
  }

  async #truncate({ messages }: ChannelStore, expected: Expected, last: number): Promise<void> {
    if (expected.removed.has(last)) return;
    expected.flushed = last;
    await messages.forgetAfter(last);
    expected.texts.length = last;
    for (const sequence of expected.removed) if (sequence > last) expected.removed.delete(sequence);
  }

  async #erase({ messages }: ChannelStore, expected: Expected, sequence: number): Promise<void> {
    this.isErasing = true;
    await messages.erase(sequence);
    expected.texts[sequence - 1] = "";
    this.isErasing = false;
  }

  async #compact({ messages }: ChannelStore, { texts, removed }: Expected): Promise<void> {
    for (let sequence = 1; sequence <= texts.length; sequence++) if (this.random.chance(0.5)) removed.add(sequence);
    await messages.compact!({ isLive: (sequence) => !removed.has(sequence), pause: () => Promise.resolve() });
  }

  #evict({ messages }: ChannelStore, { removed }: Expected, first: number): void {
    for (let sequence = 1; sequence < first; sequence++) removed.add(sequence);
    messages.evictBefore(first);
  }
}

async function check(files: MemoryFiles, expectations: ReadonlyMap<string, Expected>, seed: number): Promise<void> {
  const store = open(files, seed);
  const { channels } = await startWhole(store);
  for (const [name, { texts, flushed, removed }] of expectations) {
    const { messages } = channels.get(name)!.store;
    const found = new Map((await messagesOf(messages)).map((message) => [message.sequence, textOf(message)]));
    assert.ok(messages.last <= texts.length, `${name} ends at ${messages.last}, after ${texts.length}`);
    for (let sequence = 1; sequence <= Math.max(flushed, messages.last); sequence++) {
      if (removed.has(sequence)) continue;
      assert.equal(found.get(sequence), texts[sequence - 1], `message ${sequence} of ${name}`);
    }
  }
  await store.close();
}

for (let seed = 1; seed <= rounds(4, 16); seed++) {
  Deno.test(`a crash at any moment keeps every commit and revives nothing, seed ${seed}`, async () => {
    const random = new SeededRandom(seed);
    const chance = random.fork();
    const files = new MemoryFiles();
    const store = open(files, seed);
    await startWhole(store);
    const workload = new Workload(store, files, random);
    const crash = (disk: MemoryFiles) =>
      chance.chance(0.2) ? disk.afterKill() : disk.afterCrash(randomSurvival(chance));
    const crashes: { disk: MemoryFiles; expected: Map<string, Expected> }[] = [];
    let commits = 0;
    files.onCall = ({ kind, path }) => {
      if (kind === "sync" && path.includes(".wal")) commits++;
      // A crash can tear an erasure, which overwrites in place, with or without a log.
      if (kind === "open" || workload.isErasing) return;
      if (chance.chance(0.3)) crashes.push({ disk: crash(files), expected: structuredClone(workload.expected) });
      return undefined;
    };
    for (let step = 0; step < 80; step++) await workload.step();
    await store.close();
    assert.ok(commits > 0 && crashes.length > 50, `${commits} commits, ${crashes.length} crashes`);
    for (const { disk, expected } of crashes) {
      const duringRecovery: MemoryFiles[] = [];
      disk.onCall = () => void (chance.chance(0.02) && duringRecovery.push(crash(disk)));
      await check(disk, expected, seed);
      for (const again of duringRecovery) await check(again, expected, seed);
    }
  });
}
