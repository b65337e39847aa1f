/** What a server is made of, and what it is told. */
import type { Clock } from "../ports/clock.ts";
import type { DiskSpace } from "../ports/files.ts";
import type { Journal } from "../ports/journal.ts";
import type { Log } from "../ports/log.ts";
import type { MessageBus } from "../ports/message_bus.ts";
import type { Random } from "../ports/random.ts";
import type { RecoveredState, Store } from "../ports/store.ts";
import type { BufferSizes } from "../protocol/buffer_sizes.ts";
import type { Nuid } from "../protocol/nuid.ts";
import type { SetLimits } from "../protocol/operations.ts";
import type { Awaitable } from "../protocol/units.ts";
import type { MachineSettings } from "../streaming/mod.ts";
import type { AdminModule } from "./admin_endpoint.ts";
import type { JetStream, JetStreamDependencies } from "./jetstream/mod.ts";
import type { Partitions } from "./modes/mod.ts";

export interface ServerSettings extends MachineSettings {
  readonly clusterId: string;
  readonly discoverPrefix: string;
  readonly clustered: boolean;
  readonly replaceDurable: boolean;
  readonly batchMessages: number;
  /** How much may be in memory of what is under way; absent: what suits hosts that have enough of it. */
  readonly buffers?: BufferSizes;
  readonly limits: Pick<SetLimits, "maxChannels" | "channels">;
}

/** What a server is made of. */
export interface ServerDependencies {
  readonly settings: ServerSettings;
  readonly store: Store;
  readonly bus: MessageBus;
  /** With partitioning: which channels are this server's. */
  readonly partitions?: Partitions;
  /** Loads what carries out the orders of operators; absent: there is none of it. */
  readonly administration?: (() => Awaitable<AdminModule>) | undefined;
  /** What serves JetStream clients; absent: they are not served. */
  readonly jetstream?:
    | ((parts: Omit<JetStreamDependencies, "domain" | "clusterName">) => JetStream | undefined)
    | undefined;
  /**
   * Called once the store is read, before anything is served. Returns the NATS account that owns the data from now on, or
   * `undefined` if that is unknown. Rejects with StartFailed if the data would reach another account.
   */
  readonly claimStore?: (recovered: RecoveredState | undefined) => Promise<string | undefined>;
  /** Where stores are shared: throws StoreFailed when the store is no longer this server's. */
  readonly fence?: () => void;
  /** Where messages are kept in files, and how much room there is at a path; absent: in no files. */
  readonly disk?: { readonly directory: string; space(path: string): DiskSpace | undefined } | undefined;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  /** Makes the journal once the store is read; with what was recovered of this server's identity. */
  readonly journal: (recovered: RecoveredState | undefined, nuid: Nuid) => Journal | Promise<Journal>;
  /** The server cannot go on: told once, after it has fallen silent. */
  readonly onFatal: (reason: string) => void;
}
