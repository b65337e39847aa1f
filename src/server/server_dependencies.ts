/** A server's settings and dependencies. */
import type { Alarm } from "../protocol/monitoring/alarms.ts";
import type { Clock } from "../ports/clock.ts";
import type { DiskSpace } from "../ports/files.ts";
import type { Journal } from "../ports/journal.ts";
import type { LeafLinks } from "../ports/leaf_links.ts";
import type { Log } from "../ports/log.ts";
import type { MessageBus } from "../ports/message_bus.ts";
import type { Random } from "../ports/random.ts";
import type { RecoveredState, Store } from "../ports/store.ts";
import type { BufferSizes } from "../protocol/buffer_sizes.ts";
import type { Nuid } from "../protocol/nuid.ts";
import type { SetLimits } from "../protocol/operations/operations.ts";
import type { Awaitable } from "../protocol/units.ts";
import type { MachineSettings } from "../streaming/mod.ts";
import type { AdminModule } from "./admin_endpoint.ts";
import type { JetStream, JetStreamDependencies } from "./jetstream/mod.ts";
import type { Partitions } from "./modes/mod.ts";
import type { Diagnosis, DiagnosisScope } from "../protocol/monitoring/diagnosis.ts";
import type { Refusal } from "../protocol/operations/outcomes.ts";
import type { Broker, BrokerDependencies } from "./mqtt/mod.ts";
import type { FailoverModule } from "./failover/mod.ts";
import type { OutputPace } from "../ports/output_pace.ts";
import type { MemoryBudget } from "../protocol/memory_budget.ts";

export interface ServerSettings extends MachineSettings {
  readonly clusterId: string;
  readonly discoverPrefix: string;
  readonly clustered: boolean;
  readonly replaceDurable: boolean;
  readonly batchMessages: number;
  /** The memory limits for data in flight. The default suits hosts with ample memory. */
  readonly buffers?: BufferSizes;
  /** Whether the store keeps messages in memory. */
  readonly holdsMessages?: boolean;
  readonly limits: Pick<SetLimits, "maxChannels" | "channels">;
}

/** A server's dependencies. */
export interface ServerDependencies {
  readonly settings: ServerSettings;
  readonly store: Store;
  readonly bus: MessageBus;
  /** Shared with the embedded NATS server. */
  readonly memory: MemoryBudget;
  /** Absent without the embedded NATS server. */
  readonly output?: OutputPace | undefined;
  /** With partitioning, the channels that this server owns. */
  readonly partitions?: Partitions;
  /** Required in a cluster. */
  readonly failover?: FailoverModule | undefined;
  /** Loads the code that executes admin commands; absent if they are disabled. */
  readonly administration?: (() => Awaitable<AdminModule>) | undefined;
  readonly leaves?: () => LeafLinks | undefined;
  /** The warnings about the process around this server. A follower's reach the leader. */
  readonly processWarnings?: (isLeading: boolean) => readonly Alarm[];
  readonly settingDigests?: () => Readonly<Record<string, string>> | undefined;
  /** Called when a restore of streams has succeeded or failed. It may have deleted declared streams. */
  readonly restoreEnded?: () => void;
  /** Examines this server for the `doctor` command. */
  readonly diagnose?: (scope: DiagnosisScope) => Promise<Diagnosis | Refusal>;
  /** The NATS account in which admin commands reach the streams of all accounts. */
  readonly systemAccount?: string | undefined;
  /** Creates the JetStream service; absent if JetStream is disabled. */
  readonly jetstream?:
    | ((deps: Omit<JetStreamDependencies, "domain" | "clusterName">) => JetStream | undefined)
    | undefined;
  /** Creates the MQTT broker; absent without an MQTT port. */
  readonly mqtt?: (deps: Omit<BrokerDependencies, "host" | "accounts" | "release">) => Broker;
  /**
   * Called once the store is read, before anything is served. Returns the NATS account that owns the data from now on, or
   * `undefined` if that is unknown. Rejects with StartFailed if the data would reach another account.
   */
  readonly claimStore?: (recovered: RecoveredState | undefined) => Promise<string | undefined>;
  /** Called after {@link claimStore}. Returns what the store records about an import together with its account. */
  readonly importRecord?: () => { readonly natsImport?: string };
  /** For shared stores: throws StoreFailed if this server no longer owns the store. */
  readonly fence?: () => void;
  /** The store's directory and a query for disk space; absent unless messages are kept in files. */
  readonly disk?: { readonly directory: string; space(path: string): DiskSpace | undefined } | undefined;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  /** Creates the journal from the recovered state, once the store has been read. */
  readonly journal: (recovered: RecoveredState | undefined, nuid: Nuid) => Journal | Promise<Journal>;
  /** Called when the server cannot continue. */
  readonly onFatal: (reason: string) => void;
}
