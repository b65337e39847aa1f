/**
 * The kinds of parts that can be exchanged, and a list of what is there of each kind. A registry is a value: two servers
 * in one process may have different ones.
 */
import type { Options } from "../config/mod.ts";
import type { Clock } from "../ports/clock.ts";
import type { Commands } from "../ports/commands.ts";
import type { Files } from "../ports/files.ts";
import type { Journal } from "../ports/journal.ts";
import type { Log } from "../ports/log.ts";
import type { MessageBus } from "../ports/message_bus.ts";
import type { Network } from "../ports/network.ts";
import type { PasswordHasher } from "../ports/password_hasher.ts";
import type { Random } from "../ports/random.ts";
import type { Seal } from "../ports/seal.ts";
import type { RecoveredState, Store } from "../ports/store.ts";
import { StartFailed } from "../protocol/errors.ts";
import type { Histogram } from "../protocol/histogram.ts";
import type { Nuid } from "../protocol/nuid.ts";
import type { ServerInfo } from "../protocol/stored_records.ts";
import type { Awaitable } from "../protocol/units.ts";

/** The machine that a server runs on. */
export interface System {
  readonly clock: Clock;
  readonly random: Random;
  readonly files: Files;
  readonly network: Network;
  readonly commands: Commands;
  readonly passwords: PasswordHasher;
  /** What this process uses: resident bytes, processors, per cent of one processor. Absent: pages say zero. */
  readonly usage?: () => {
    readonly memory: number;
    readonly memoryLimit?: number;
    readonly cores: number;
    readonly cpu: number;
  };
  /** This machine's name, as others may know it; empty where it cannot be asked for. Absent: nobody looks for it. */
  readonly hostName?: () => string;
  /** A variable of the environment. Absent: there is none. */
  readonly environment?: (name: string) => string | undefined;
  /** How long syncs of files took, in seconds. Absent: unknown. */
  readonly syncTimes?: Histogram;
  /** Lines of the streaming part. */
  readonly log: Log;
  /** Lines of the NATS part. */
  readonly natsLog: Log;
}

/** Makes a store from the options. Throws StartFailed or StoreFailed. */
export interface StorePlugin {
  open(options: Options, system: System): Awaitable<Store>;
  /**
   * Looks whether a cluster's node left the store, and nobody has used it without the cluster since: answers its record.
   * Absent where nodes have no such stores.
   */
  nodeOf?(options: Options, system: System): Awaitable<ServerInfo | undefined>;
  /** What an operator does so that such a store is nobody's any more, as words behind "to". */
  disownment?(options: Options): string;
  /** Whether every write takes long, whatever it holds: then what waits is written together. */
  readonly gathers?: boolean;
}

/** A monitoring page of the NATS part. */
export interface NatsPage {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

/** The account that a store's data belongs to. */
export interface StoreOwner {
  /** Empty: the store is new, or has never recorded one. */
  readonly account: string;
  /** Whether the store holds streams that only JetStream clients can read. */
  readonly hasStreams: boolean;
}

/** NATS, wherever it is: gives connections to it. */
export interface Nats {
  /** Where clients connect, e.g. `nats://127.0.0.1:4222`. */
  readonly url: string;
  /** Where other NATS servers connect; absent when there is no such port in this process. */
  readonly routeUrl?: string;
  /** Where browsers connect, if they can. */
  readonly webSocketUrl?: string;
  /** A connection for one purpose; `role` names it in logs and monitoring (`general`, `raft` …). */
  connect(role: string): Awaitable<MessageBus>;
  /** A connection that monitoring does not list. Absent with an external server. */
  connectUnlisted?(): MessageBus;
  /** Why a streaming server cannot serve JetStream clients through this; `undefined`: it can. */
  readonly obstacleToJetStream?: string | undefined;
  /** The account that streaming is in; absent with an external server. */
  readonly account?: string;
  /**
   * Moves streaming to the account that owns the store, and keeps it there across reloads. Rejects with StartFailed if the
   * configuration forbids that. Absent with an external server.
   */
  serveOwner?(owner: StoreOwner): Promise<void>;
  /** `/varz` and its like; `undefined` for an unknown path. */
  page(path: string, query: URLSearchParams): NatsPage | undefined;
  /** Answers tools that ask through NATS with these pages, by their paths without {@link page}'s common beginning. */
  answerWith?(page: (path: string, query: URLSearchParams) => Awaitable<NatsPage | undefined>): void;
  /** Serves the system request that reloads the configuration. `reload` rejects with the reason for a refusal. */
  onReloadRequest?(reload: () => Promise<void>): void;
  /** Has the log say where clients connect: called once the monitoring pages are there. Absent where nobody does. */
  announce?(): void;
  /** Clients that connect wait until this is called. Absent where others let them in. */
  greetClients?(): void;
  /** Takes over what can be changed while running. */
  reload(options: Options): Awaitable<void>;
  /** Takes no new clients, and sends the present ones to other servers; resolves when all are gone. Absent where it has none. */
  lameDuck?(): Promise<void>;
  close(): Promise<void>;
}

export interface BusPlugin {
  start(options: Options, system: System): Promise<Nats>;
}

/** What a journal is made with. */
export interface JournalContext {
  readonly options: Options;
  readonly system: System;
  readonly nats: Nats;
  /** A connection to NATS for what agrees with other nodes; `role` as in {@link Nats.connect}. */
  readonly connect: (role: string) => Awaitable<MessageBus>;
  /** What the store remembers of this server; `undefined` when it is new. */
  readonly recovered: RecoveredState | undefined;
  readonly nuid: Nuid;
  /** What is written to the disk goes through this, when encryption at rest is on. */
  readonly seal: Seal | undefined;
  /** As {@link StorePlugin.gathers}. */
  readonly gathers: boolean;
  /** The journal cannot go on; `code` is the exit code. */
  readonly onFatal: (reason: string, code: number) => void;
}

export interface JournalPlugin {
  /** Throws StartFailed for options that cannot work; called before anything is opened. */
  check(options: Options): void;
  /** The store as this journal wants it. */
  wrap(store: Store): Store;
  open(context: JournalContext): Awaitable<Journal>;
}

/** Seals what a store keeps. */
export interface EncryptionPlugin {
  /** Throws StartFailed for a key or cipher that cannot be used; the key is gone from the options afterwards. */
  wrap(store: Store, options: Options, system: System): Store;
  /** For what a journal keeps on the disk; to be asked for before {@link wrap}. */
  logSeal(options: Options, system: System): Seal;
}

/** What can be exchanged. */
export interface Kinds {
  encryption: EncryptionPlugin;
  store: StorePlugin;
  bus: BusPlugin;
  journal: JournalPlugin;
}

const KINDS: readonly (keyof Kinds)[] = ["encryption", "store", "bus", "journal"];

export class Registry {
  readonly #plugins: { [K in keyof Kinds]: Map<string, Kinds[K]> } = {
    encryption: new Map(),
    store: new Map(),
    bus: new Map(),
    journal: new Map(),
  };

  /** Adds or replaces the plugin of this name; returns the registry, to chain. */
  add<K extends keyof Kinds>(kind: K, name: string, plugin: Kinds[K]): this {
    this.#plugins[kind].set(nameOf(kind, name), plugin);
    return this;
  }

  /** Throws StartFailed when there is none of this name. */
  get<K extends keyof Kinds>(kind: K, name: string): Kinds[K] {
    const plugin = this.#plugins[kind].get(nameOf(kind, name));
    if (plugin !== undefined) return plugin;
    throw new StartFailed(
      kind === "store" ? `unsupported store type: ${name}` : `no ${kind} named ${name}; there are: ${this.list(kind)}`,
    );
  }

  list(kind: keyof Kinds): string[] {
    return [...this.#plugins[kind].keys()];
  }

  /** Another registry with the same parts. */
  copy(): Registry {
    const copy = new Registry();
    const copyKind = <K extends keyof Kinds>(kind: K) => {
      for (const [name, plugin] of this.#plugins[kind]) copy.add(kind, name, plugin);
    };
    for (const kind of KINDS) copyKind(kind);
    return copy;
  }
}

/** Stores are named in any letter case, as in the configuration. */
function nameOf(kind: keyof Kinds, name: string): string {
  return kind === "store" ? name.toUpperCase() : name;
}
