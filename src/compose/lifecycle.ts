/** Tracks the progress of start-up and shutdown for the monitoring pages. */
import type { DeclaredStream } from "../protocol/declared_streams.ts";
import type { Options } from "../config/mod.ts";
import type { Store } from "../ports/store.ts";
import type { Nanos } from "../protocol/units.ts";
import type { FaultTolerance, OfflineStore, StreamingServer } from "../server/mod.ts";
import type { Nats } from "./registry.ts";

export class Lifecycle {
  readonly serverId: string;
  readonly startTime: Nanos;
  readonly #options: Options;
  /** Each is set when start-up reaches it. */
  store: Store | undefined;
  nats: Nats | undefined;
  server: StreamingServer | undefined;
  /** Set while the recovery waits, because the store may not fit into the memory. */
  offline: OfflineStore | undefined;
  /** Set in a fault tolerance group. */
  ft: FaultTolerance | undefined;
  /** What the import of a nats-server's directory is doing, while clients wait for it. */
  importing: string | undefined;
  /** The declared streams that this server is still trying to create or update. */
  declaring: readonly string[] = [];
  /** The declarations of the latest start or reload. */
  declared: readonly DeclaredStream[] = [];
  /** Whether a route leads to another server with the cluster ID of this standalone one. */
  isDuplicated: () => boolean = () => false;
  hasFailed = false;
  isStopping = false;
  readonly #opened = Promise.withResolvers<void>();

  constructor(options: Options, serverId: string, startTime: Nanos) {
    this.#options = options;
    this.serverId = serverId;
    this.startTime = startTime;
  }

  /** Called when the store has been read, or the server stops. */
  recordOpened(): void {
    this.#opened.resolve();
  }

  /** Resolves when the pages have their data, or never will. */
  get readable(): Promise<void> | undefined {
    const isSettled = (this.server ?? this.offline) !== undefined || this.isStandby || this.hasFailed;
    return isSettled ? undefined : this.#opened.promise;
  }

  /** Whether another server of the fault tolerance group has the store. */
  get isStandby(): boolean {
    return this.#options.streaming.ftGroup !== "" && this.ft?.active !== true;
  }

  /** The state as `/streaming/serverz` names it. */
  get state(): string {
    if (this.hasFailed) return "FAILED";
    if (this.isStopping) return "SHUTDOWN";
    if (this.#options.streaming.ftGroup !== "") return this.isStandby ? "FT_STANDBY" : "FT_ACTIVE";
    return this.#options.streaming.cluster.clustered ? "CLUSTERED" : "STANDALONE";
  }
}
