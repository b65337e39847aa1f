/** What one server's old directory holds, after every block in it has been verified. */
import { CorruptFile, directoryFolder, openStream, type StoredStream } from "../nats_store/mod.ts";
import type { Clock } from "../../ports/clock.ts";
import { FileFailed, type Files } from "../../ports/files.ts";
import type { LoadedStream } from "../../protocol/jetstream/mod.ts";
import type { Awaitable } from "../../protocol/units.ts";
import { clusterSizeOf, fingerprintOf, listStreams, storedBytesOf, type StreamPlace } from "./directory.ts";
import type { Progress } from "./progress.ts";
import { Pauses } from "../../ports/time_slices.ts";

export interface ImportSettings {
  /** `<store_dir>/jetstream`. */
  readonly root: string;
  /** The key of an encrypted directory. */
  readonly key: string | undefined;
  /** The key that `key` replaces. */
  readonly previousKey?: string | undefined;
  /** The streams to leave out, as `<stream>` or `<account>/<stream>`. */
  readonly skip: readonly string[];
  /** Whether unreadable messages, unusable consumers and absent servers are acceptable. */
  readonly isPartial: boolean;
}

/** One server's copy of a stream. */
export interface StreamCopy extends StreamPlace {
  readonly content: Omit<StoredStream, "messages"> | undefined;
  /** Why there is no content, unless the stream is skipped. */
  readonly failure?: string;
}

/** Plain data, which a node sends to the leader. */
export interface Inventory extends Pick<ImportSettings, "root" | "skip" | "isPartial"> {
  /** The node's id; empty on a standalone server. */
  readonly node: string;
  /** The number of servers in the cluster that wrote the directory; 0 if it was a standalone server. */
  readonly servers: number;
  /** The free bytes where the node stores its data, if they are known. */
  readonly freeSpace: number | undefined;
  readonly streams: readonly StreamCopy[];
}

/** An old directory, on this server or on another node. */
export interface Source {
  inventory(): Awaitable<Inventory>;
  /** Iterating throws if the directory has changed, or can no longer be reached. */
  messages(stream: Pick<StreamPlace, "account" | "name">): LoadedStream["messages"];
}

export interface SourceDependencies {
  readonly files: Files;
  readonly clock: Clock;
  readonly progress: Progress;
  /** The directory of this server's store; empty if the store is not on this disk. */
  readonly destination: string;
  /** Throws to abandon the work. It is called between blocks. */
  readonly checkRunning: () => void;
}

export function isSkipped(skip: readonly string[], { account, name }: Pick<StreamPlace, "account" | "name">): boolean {
  return skip.includes(name) || skip.includes(`${account}/${name}`);
}

export class LocalSource implements Source {
  /** Set once the journal is open. */
  node = "";
  /** The value for the directory as it was verified. */
  readonly fingerprint: string;
  readonly servers: number;
  readonly #settings: Pick<ImportSettings, "root" | "skip" | "isPartial">;
  readonly #deps: SourceDependencies;
  readonly #copies: StreamCopy[] = [];
  readonly #streams = new Map<string, StoredStream>();

  /** Verifies every stream. Rejects with FileFailed if the directory cannot be listed. */
  static async open(settings: ImportSettings, deps: SourceDependencies): Promise<LocalSource> {
    const source = new LocalSource(settings, deps);
    await source.#verify(settings);
    return source;
  }

  private constructor({ root, skip, isPartial }: ImportSettings, deps: SourceDependencies) {
    this.#settings = { root, skip, isPartial };
    this.#deps = deps;
    this.fingerprint = fingerprintOf(deps.files, root);
    this.servers = clusterSizeOf(deps.files, root);
  }

  get isPartial(): boolean {
    return this.#settings.isPartial;
  }

  inventory(): Inventory {
    const { files, destination } = this.#deps;
    const freeSpace = destination === "" ? undefined : files.space?.(destination)?.free;
    return { ...this.#settings, node: this.node, servers: this.servers, freeSpace, streams: this.#copies };
  }

  messages({ account, name }: Pick<StreamPlace, "account" | "name">): ReturnType<StoredStream["messages"]> {
    const stream = this.#streams.get(`${account}/${name}`);
    if (stream === undefined) throw new CorruptFile(`there is no stream ${account}/${name}`);
    return stream.messages();
  }

  /** Whether something, such as a nats-server that still runs, has written to the directory since it was opened. */
  get hasChanged(): boolean {
    return fingerprintOf(this.#deps.files, this.#settings.root) !== this.fingerprint;
  }

  async #verify({ root, skip, key, previousKey }: ImportSettings): Promise<void> {
    const { files, clock, progress, checkRunning } = this.#deps;
    const places = listStreams(files, root);
    const wanted = places.filter((place) => !isSkipped(skip, place));
    progress.begin("verified", wanted.reduce((sum, { path }) => sum + storedBytesOf(files, path), 0));
    const pauses = new Pauses(clock);
    for (const place of places) {
      const { account, name, path } = place;
      if (isSkipped(skip, place)) {
        this.#copies.push({ ...place, content: undefined });
        continue;
      }
      try {
        const secret = key === undefined ? undefined : { key, previousKey, account };
        const steps = openStream(directoryFolder(files, path), name, { secret });
        let step = steps.next();
        for (; !step.done; step = steps.next()) {
          progress.add(step.value);
          await pauses.pause();
          checkRunning();
        }
        const { messages: _, ...content } = step.value;
        this.#streams.set(`${account}/${name}`, step.value);
        this.#copies.push({ ...place, content });
      } catch (error) {
        if (!(error instanceof CorruptFile || error instanceof FileFailed)) throw error;
        this.#copies.push({ ...place, content: undefined, failure: error.message });
      }
    }
  }
}
