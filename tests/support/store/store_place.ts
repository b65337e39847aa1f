/** What the tests of the file store share. */
import type { Cancel } from "../../../src/ports/clock.ts";
import type { Log } from "../../../src/ports/log.ts";
import { silentLog } from "../../../src/ports/log.ts";
import type { Commands } from "../../../src/ports/commands.ts";
import type { ChannelStore, Store } from "../../../src/ports/store.ts";
import { MemoryFiles } from "../virtual/memory_files.ts";
import { SeededRandom } from "../seeded_random.ts";
import { start } from "./store_messages.ts";
import { VirtualClock } from "../virtual/virtual_clock.ts";
import { openFileStore, type OpenFileStoreOptions } from "../../../src/store/file/file_store.ts";
import type { FileFailure, OpenFile } from "../../../src/ports/files.ts";
import type { FileContext } from "../../../src/store/file/context.ts";
import { defaultFileStoreOptions } from "../../../src/store/file/file_store_options.ts";
import { createContext } from "../../../src/store/file/store_setup.ts";
import { RecordingLog } from "../recording_log.ts";

/** A clock that the test advances. End-of-turn callbacks and very short timers run by themselves. */
export class TestClock extends VirtualClock {
  override soon(run: () => void): void {
    queueMicrotask(run);
  }

  override wakeAt(at: number, wake: () => void): Cancel {
    if (at - this.now() > 1) return super.wakeAt(at, wake);
    this.soon(wake);
    return () => {};
  }
}

/** A disk in memory and everything else that a store needs. */
export class Place {
  readonly files: MemoryFiles;
  /** Later than the messages of tests. */
  readonly clock = new TestClock(1_900_000_000_000_000_000n);
  readonly random = new SeededRandom(7);
  log: Log = silentLog;
  commands: Commands | undefined;

  constructor(files = new MemoryFiles()) {
    this.files = files;
  }

  open(options: Partial<OpenFileStoreOptions> = {}): Store {
    const { files, clock, random, log, commands } = this;
    const ports = { files, clock, random, log, ...(commands === undefined ? {} : { commands }) };
    return openFileStore({ ...options, directory: "/data" }, ports);
  }

  /** A store that has a channel `foo`. */
  async withChannel(options: Partial<OpenFileStoreOptions> = {}): Promise<{ store: Store; foo: ChannelStore }> {
    const store = this.open(options);
    await start(store);
    return { store, foo: await store.createChannel("foo") };
  }

  /** Recovers, and gives the channel `foo`. */
  async again(options: Partial<OpenFileStoreOptions> = {}): Promise<{ store: Store; foo: ChannelStore }> {
    const store = this.open(options);
    const foo = (await start(store)).channels.get("foo")!.store;
    return { store, foo };
  }

  /** Returns the disk calls made during `run`, except reads and opens, as `kind file`. */
  async callsOf(run: () => unknown): Promise<string[]> {
    const calls: string[] = [];
    this.files.onCall = ({ kind, path }) => {
      if (kind !== "open") calls.push(`${kind} ${path.replace("/data/", "")}`);
      return undefined;
    };
    await run();
    this.files.onCall = undefined;
    return calls;
  }

  /** The state that a store's components share, for a test of one of them. The folder `/data/foo` exists. */
  context(options: Partial<OpenFileStoreOptions> = {}): FileContext {
    const { files, clock, random, log } = this;
    files.makeDirectory("/data/foo");
    return createContext({ ...defaultFileStoreOptions, ...options, directory: "/data" }, { files, clock, random, log });
  }

  /** Returns the log lines from now on. */
  recordLog(): string[] {
    return (this.log = new RecordingLog()).lines;
  }

  /** Makes the calls fail whose `kind path` matches, or none. */
  fail(calls?: RegExp, code: FileFailure = "other"): void {
    this.files.onCall = ({ kind, path }) => calls?.test(`${kind} ${path}`) ? { code } : undefined;
  }

  /** Returns a function that lists the files that were opened from now on and are still open. */
  watchOpen(): () => string[] {
    const [opened, open] = [new Set<OpenFile>(), this.files.open.bind(this.files)];
    this.files.open = (path, options) => {
      const file = open(path, options);
      const close = file.close.bind(file);
      opened.add(file);
      return Object.assign(file, { close: () => (opened.delete(file), close()) });
    };
    return () => [...opened].map(({ path }) => path.replace("/data/", "")).sort();
  }

  /** Holds back asynchronous fsyncs. `release` ends those that wait, and resolves with their number. */
  holdSyncs(): { release(): Promise<number> } {
    const waiting: (() => void)[] = [];
    this.files.onSync = (done) => void waiting.push(done);
    return {
      release: async () => {
        await this.clock.settle();
        const count = waiting.splice(0).map((done) => done()).length;
        await this.clock.settle();
        return count;
      },
    };
  }

  sizeOf(path: string): number | undefined {
    return this.files.exists(`/data/${path}`) ? this.files.tree(`/data/${path}`)[0]?.size : undefined;
  }

  /** The names of files in a folder of the root, or in the root itself. */
  names(folder = ""): string[] {
    return this.files.list(`/data/${folder}`).filter((entry) => entry.isFile).map((entry) => entry.name);
  }
}
