/** What all components of one embedded server share: its identity, its ports, and the machinery that moves messages. */
import type { Clock } from "../../ports/clock.ts";
import { LimitedLog } from "../../ports/limited_log.ts";
import type { Log } from "../../ports/log.ts";
import type { Network } from "../../ports/network.ts";
import type { PasswordHasher } from "../../ports/password_hasher.ts";
import type { Random } from "../../ports/random.ts";
import { CORE_NATS_VERSION, JETSTREAM_NATS_VERSION } from "../../protocol/nats_version.ts";
import { accountMemory, bufferSizes, type MemoryLimits } from "../../protocol/buffer_sizes.ts";
import { Nuid } from "../../protocol/nuid.ts";
import type { Millis } from "../../protocol/units.ts";
import { type ClusterView, initialCluster } from "./cluster_view.ts";
import { Delivery } from "./delivery/mod.ts";
import { type EmbeddedNatsOptions, type Limits, limitsOf } from "./embedded_nats_options.ts";
import { newServerId } from "./identity.ts";
import { PeerOutput, Slabs, Turn } from "./output/mod.ts";
import type { ServerKey } from "./security/mod.ts";
import { CloseQueue, FrameMemory, InputBuffers, type SessionHost } from "./sessions/mod.ts";
import { Totals } from "./totals.ts";
import { MemoryBudget } from "../../protocol/memory_budget.ts";

/** The memory of a TLS handshake in progress. */
const HANDSHAKE_BYTES = 48 * 1024;

export interface NatsServerPorts {
  readonly network: Network;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  /** Required if passwords are configured as bcrypt hashes. The server does not close it. */
  readonly passwords?: PasswordHasher;
  /** Required for auth callout. Its public key becomes the server id. */
  readonly key?: ServerKey;
}

/** The server-wide values that change. Each has one writer. */
interface SharedState {
  /** Written by a reload. */
  options: EmbeddedNatsOptions;
  /** Written by the routes, through `PeerRegistry`. */
  cluster: ClusterView;
  lameDuckMode: boolean;
  lastConnectionId: number;
  readonly nuid: Nuid;
}

/** A component holds the shared objects in fields of its own, so the message path reaches them in one step. */
export abstract class ServerComponent {
  readonly serverId: string;
  readonly serverName: string;
  readonly network: Network;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  /** A rate-limited log for permission violations and other refusals. */
  readonly violations: LimitedLog;
  /** A reload updates this object in place. */
  readonly limits: Limits;
  readonly turn: Turn;
  readonly delivery: Delivery;
  readonly slabs: Slabs;
  readonly closes: CloseQueue;
  readonly loginBuffers: InputBuffers;
  readonly frameMemory: FrameMemory;
  readonly memory: MemoryBudget;
  readonly handshakes: SessionHost["handshakes"];
  /** The bytes that the subscriptions of one account may take. */
  readonly accountMemory: number;
  readonly peerOutput: PeerOutput;
  readonly totals: Totals;
  protected readonly shared: SharedState;

  /** Joins the server of an existing component, or begins a new server. */
  constructor(source: ServerComponent | { readonly options: EmbeddedNatsOptions } & NatsServerPorts) {
    const { options, network, clock, random, log } = source;
    const other = source instanceof ServerComponent ? source : undefined;
    this.serverId = other?.serverId ?? (source as NatsServerPorts).key?.id ?? newServerId(random);
    this.serverName = options.serverName || this.serverId;
    this.network = network;
    this.clock = clock;
    this.random = random;
    this.log = log;
    this.violations = other?.violations ?? new LimitedLog(log, clock, "refusals of clients");
    this.limits = other?.limits ?? limitsOf(options);
    this.turn = other?.turn ?? new Turn(clock);
    this.delivery = other?.delivery ?? new Delivery(random);
    this.closes = other?.closes ?? new CloseQueue(clock);
    const usage: (MemoryLimits & { readonly memory: number }) | undefined = options.usage?.();
    this.memory = other?.memory ?? options.memory ?? new MemoryBudget();
    this.slabs = other?.slabs ?? new Slabs(this.memory.pool);
    const { logins } = bufferSizes(usage?.memoryLimit);
    this.loginBuffers = other?.loginBuffers ?? new InputBuffers(logins, options.reclaimMemory);
    const { frames, peerOutput } = this.memory.buffers;
    this.frameMemory = other?.frameMemory ?? new FrameMemory(frames, clock, () => this.reclaimIfGrown());
    this.accountMemory = accountMemory(usage);
    this.handshakes = other?.handshakes ?? { count: 0, limit: Math.floor(this.accountMemory / HANDSHAKE_BYTES) };
    this.peerOutput = other?.peerOutput ?? new PeerOutput(peerOutput);
    this.totals = other?.totals ?? new Totals();
    this.shared = other?.shared ?? {
      ...{ options, cluster: initialCluster(options.cluster), lameDuckMode: false },
      ...{ lastConnectionId: 0, nuid: new Nuid(random) },
    };
  }

  reclaimIfGrown(): void {
    this.options.reclaimMemory?.(true);
  }

  get options(): EmbeddedNatsOptions {
    return this.shared.options;
  }

  get version(): string {
    const { version, jetstream } = this.options;
    return version ?? (jetstream === true ? JETSTREAM_NATS_VERSION : CORE_NATS_VERSION);
  }

  get cluster(): ClusterView {
    return this.shared.cluster;
  }

  get lameDuckMode(): boolean {
    return this.shared.lameDuckMode;
  }

  /** Whether messages may have headers. */
  get headers(): boolean {
    return this.options.noHeaderSupport !== true;
  }

  /** Connections of all kinds share one sequence of ids. */
  nextConnectionId(): number {
    return ++this.shared.lastConnectionId;
  }

  uniqueId(): string {
    return this.shared.nuid.next();
  }

  /** Returns a random delay of at most `upTo`. */
  spread(upTo: Millis): Millis {
    return this.random.below(1_000) / 1_000 * upTo;
  }
}
