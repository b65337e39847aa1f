/**
 * The plugin interfaces, and a registry of plugins by kind. Two servers in one process can have different registries.
 */
import type { MetaHandler } from "../protocol/meta_requests.ts";
import type { CommandLineIo, CommandLineResult, Options, ReloadResult } from "../config/mod.ts";
import type { Clock } from "../ports/clock.ts";
import type { Commands } from "../ports/commands.ts";
import type { Files } from "../ports/files.ts";
import type { JetStreamAccounts } from "../ports/jetstream_accounts.ts";
import type { Journal } from "../ports/journal.ts";
import type { Withheld } from "../ports/withheld_messages.ts";
import type { LeafLinks } from "../ports/leaf_links.ts";
import type { Log } from "../ports/log.ts";
import type { EventBus, MessageBus } from "../ports/message_bus.ts";
import type { Network } from "../ports/network.ts";
import type { PasswordHasher } from "../ports/password_hasher.ts";
import type { Random } from "../ports/random.ts";
import type { Seal } from "../ports/seal.ts";
import type { RecoveredState, Store } from "../ports/store.ts";
import { StartFailed } from "../protocol/errors.ts";
import type { Histogram } from "../protocol/monitoring/histogram.ts";
import type { Nuid } from "../protocol/nuid.ts";
import type { ServerInfo } from "../protocol/messages/stored_records.ts";
import type { Awaitable } from "../protocol/units.ts";
import type { OutputPace } from "../ports/output_pace.ts";
import type { MqttHost } from "../ports/mqtt.ts";
import type { MemoryBudget } from "../protocol/memory_budget.ts";

/** The system services that a server uses. */
export interface System {
  readonly clock: Clock;
  readonly random: Random;
  readonly files: Files;
  readonly network: Network;
  readonly commands: Commands;
  readonly passwords: PasswordHasher;
  /** Returns resident bytes, the number of cores and CPU use in percent of one core. Absent: the pages show zero. */
  readonly usage?: () => {
    readonly memory: number;
    readonly memoryLimit?: number;
    readonly heapLimit?: number;
    readonly cores: number;
    readonly cpu: number;
  };
  /** Returns the bytes of the process that the kernel cannot reclaim. */
  readonly ownMemory?: () => number;
  /** What the parts of one server share. `serve` derives it from {@link usage}. */
  readonly memory?: MemoryBudget;
  /** Collects garbage at once if memory is short. `ifGrown`: only if it has grown since the last time. */
  readonly reclaimMemory?: (ifGrown?: boolean) => void;
  /** Returns the host name, or the empty string if it is unavailable. */
  readonly hostName?: () => string;
  /** Reads an environment variable. Absent: no variables are set. */
  readonly environment?: (name: string) => string | undefined;
  /** The durations of fsyncs in seconds. Absent: not measured. */
  readonly syncTimes?: Histogram;
  /** The streaming server's log. */
  readonly log: Log;
  /** The NATS server's log. */
  readonly natsLog: Log;
}

/** Makes the options from a command line. A mistake is a result: neither method throws for one. */
export interface ConfigPlugin {
  read(args: readonly string[], io: CommandLineIo): CommandLineResult;
  /** Reads the same command line again for a reload, and compares the result with the options in use. */
  reread(args: readonly string[], inUse: Options, io: CommandLineIo): ReloadResult;
}

/** Makes a store from the options. Throws StartFailed or StoreFailed. */
export interface StorePlugin {
  open(options: Options, system: System): Awaitable<Store>;
  /** Returns the server record if a cluster node wrote this store last. Absent if the store cannot be clustered. */
  nodeOf?(options: Options, system: System): Awaitable<ServerInfo | undefined>;
  /** Returns the step that detaches the store from its node, as a phrase that follows "to". */
  disownment?(options: Options): string;
  /** Whether every write has a high fixed latency, so that waiting writes should be batched. */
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
  /** Whether an account has streams beside the owner's. It cannot become the owner, because names could collide. */
  hasOwnStreams?(account: string): boolean;
}

/** The embedded or external NATS server, as a source of connections. */
export interface Nats {
  /** Where clients connect, e.g. `nats://127.0.0.1:4222`. */
  readonly url: string;
  /** Where other NATS servers connect; absent when there is no such port in this process. */
  readonly routeUrl?: string;
  /** Where browsers connect, if they can. */
  readonly webSocketUrl?: string;
  /** Where leaf nodes connect. */
  readonly leafUrl?: string;
  /** Where MQTT clients connect, if they can. */
  readonly mqttUrl?: string;
  readonly mqtt?: MqttHost;
  /** Absent if the output for clients is another process's. */
  readonly output?: OutputPace;
  /** Absent with an external server. */
  readonly leaves?: LeafLinks;
  /** Absent with an external server. */
  withheld?(): readonly Withheld[];
  /** The number of clients, and `max_connections`. Absent with an external server. */
  clientUsage?(): { readonly count: number; readonly limit: number };
  /** A connection for one purpose; `role` names it in logs and monitoring (`general`, `raft` ...). */
  connect(role: string): Awaitable<MessageBus>;
  /** A connection that monitoring does not list. Absent with an external server. */
  connectUnlisted?(): MessageBus;
  /** Absent with an external server. */
  readonly jetStreamAccounts?: JetStreamAccounts;
  /** Why the streaming account has no JetStream; `undefined` if it has. */
  readonly obstacleToJetStream?: string | undefined;
  /** The account that streaming is in; absent with an external server. */
  readonly account?: string;
  /**
   * Moves streaming to the account that owns the store, and keeps it there across reloads. Rejects with StartFailed if the
   * configuration forbids that. Absent with an external server.
   */
  serveOwner?(owner: StoreOwner): Promise<void>;
  /** Returns a monitoring page such as `/varz`, or `undefined` for an unknown path. */
  page(path: string, query: URLSearchParams): NatsPage | undefined;
  /** Returns the JSON of a long page in pieces, between which the caller pauses. `undefined` leaves it to {@link page}. */
  pagePieces?(path: string, query: URLSearchParams): Iterable<string> | undefined;
  /** Sets the source of pages for system requests over NATS. Their paths omit `http_base_path`. */
  answerWith?(page: (path: string, query: URLSearchParams) => Awaitable<NatsPage | undefined>): void;
  /** Returns a bus in the system account, if there is one. Absent with an external server. */
  systemBus?(): EventBus | undefined;
  /** Sets the handler of the JetStream requests in the system account. */
  onMetaRequest?(handler: MetaHandler): void;
  /** Serves the system request that reloads the configuration. `reload` rejects with the reason for a refusal. */
  onReloadRequest?(reload: () => Promise<void>): void;
  /** Logs the client addresses. Called once monitoring is up. Absent with an external server. */
  announce?(): void;
  /** New clients wait for INFO until this is called. Absent with an external server. */
  greetClients?(): void;
  /** Applies the options that can change at run time. */
  reload(options: Options): Awaitable<void>;
  /**
   * As {@link reload}, for a new streaming server: closes the connections of the old one, forgets the store's owner, and
   * enables or disables JetStream. Absent with an external server.
   */
  startOver?(options: Options): Promise<void>;
  /**
   * Stops accepting clients and gradually closes the others; resolves when none is left. Absent with an external
   * server.
   */
  lameDuck?(): Promise<void>;
  close(): Promise<void>;
}

export interface BusPlugin {
  start(options: Options, system: System): Promise<Nats>;
}

/** The dependencies of a journal. */
export interface JournalContext {
  readonly options: Options;
  readonly system: System;
  readonly nats: Nats;
  /** Opens a NATS connection for replication; `role` as in {@link Nats.connect}. */
  readonly connect: (role: string) => Awaitable<MessageBus>;
  /** The store's recovered state; `undefined` for a new store. */
  readonly recovered: RecoveredState | undefined;
  readonly nuid: Nuid;
  /** Encrypts what the journal writes, if encryption at rest is enabled. */
  readonly seal: Seal | undefined;
  /** As {@link StorePlugin.gathers}. */
  readonly gathers: boolean;
  /** Reports a fatal failure; `code` is the exit code. */
  readonly onFatal: (reason: string, code: number) => void;
}

export interface JournalPlugin {
  /** Throws StartFailed for options that cannot work; called before anything is opened. */
  check(options: Options): void;
  /** Adapts the store to this journal. */
  wrap(store: Store): Store;
  open(context: JournalContext): Awaitable<Journal>;
}

/** Encrypts what a store keeps. */
export interface EncryptionPlugin {
  /** Throws StartFailed for a key or cipher that cannot be used; the key is gone from the options afterwards. */
  wrap(store: Store, options: Options, system: System): Store;
  /** Returns the seal for the journal's files. Must be called before {@link wrap}. */
  logSeal(options: Options, system: System): Seal;
}

/** The kinds of plugins. */
export interface Kinds {
  config: ConfigPlugin;
  encryption: EncryptionPlugin;
  store: StorePlugin;
  bus: BusPlugin;
  journal: JournalPlugin;
}

const KINDS: readonly (keyof Kinds)[] = ["config", "encryption", "store", "bus", "journal"];

export class Registry {
  readonly #plugins: { [K in keyof Kinds]: Map<string, Kinds[K]> } = {
    config: new Map(),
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

  /** Returns a new registry with the same plugins. */
  copy(): Registry {
    const copy = new Registry();
    const copyKind = <K extends keyof Kinds>(kind: K) => {
      for (const [name, plugin] of this.#plugins[kind]) copy.add(kind, name, plugin);
    };
    for (const kind of KINDS) copyKind(kind);
    return copy;
  }
}

/** Store names are case-insensitive, as in the configuration. */
function nameOf(kind: keyof Kinds, name: string): string {
  return kind === "store" ? name.toUpperCase() : name;
}
