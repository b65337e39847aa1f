/** The context that the machine's functions share: the state, the leader flag and the effect queue. */
import type { ApiError, StreamConfig } from "../../protocol/jetstream/mod.ts";
import type { Operation, Publish } from "../../protocol/operations/operations.ts";
import type { Refusal } from "../../protocol/operations/outcomes.ts";
import type { Steps } from "../../protocol/steps.ts";
import type { SubjectMap } from "../../protocol/subjects/subject_map.ts";
import type { Sequence } from "../../protocol/units.ts";
import type { Effect } from "./effects.ts";
import type { Rollup, StagedPublish } from "./staged_publish.ts";
import type { Channel, Consumer, State, StreamChannel, Subscription } from "./state.ts";
import type { Evictions } from "./evictions.ts";

/** What a machine needs to know besides its state. Times in milliseconds. */
export interface MachineSettings {
  readonly heartbeatInterval: number;
  readonly heartbeatTimeout: number;
  /** A client that misses more heartbeats than this in a row is closed. */
  readonly heartbeatFailCount: number;
  /**
   * Whether a previous leader may have delivered messages without reporting them. If so, messages stored before this
   * server became leader are flagged as possibly redelivered. False when absent.
   */
  readonly flagUncertain?: boolean;
  /**
   * `false` on a standalone server. It has no Raft log, so it writes checkpoints, and no older peers, so the current
   * rules apply to every stream. True when absent.
   */
  readonly clustered?: boolean;
  /** Whether debug lines are logged. False when absent. */
  readonly debugging?: boolean;
}

/** A stream's creation or update that has passed its checks. */
export interface StreamChange {
  readonly config: StreamConfig;
  readonly version: number;
  /** The subjects that the stream does not have yet, each mapped to its name. */
  readonly addedSubjects: SubjectMap<string>;
  readonly removedSubjects: readonly string[];
}

/** The most messages that one call assigns to one subscription or group. */
export const DELIVERY_BATCH = 1024;

export class Context {
  readonly state: State;
  readonly settings: MachineSettings;
  leading = false;
  /** The leader-only state is being rebuilt. Invariant: `leading` is set, and the machine takes no input of a leader. */
  isPromoting = false;
  /** Local: how many more messages the rounds may make pending at full speed, before the memory is counted again. */
  deliveryAllowance = Infinity;
  /** Channels whose creation was allowed but is not applied yet, by lower-cased name. */
  readonly planned = new Map<string, string>();
  /** The results of the precondition checks of staged publishes. */
  readonly stagedPublishes = new Map<Publish, StagedPublish>();
  /** Leader only: the rollups of the publish that is being applied. */
  readonly appliedRollups: Rollup[] = [];
  /** Members of groups that have fresh acks. */
  readonly withFreshAcks: Subscription[] = [];
  /** The remaining steps in which the last purge moves the cursors of its stream's consumers. */
  cursorMoves: Steps | undefined;
  /** What the limits of indexed streams have removed since the start. */
  readonly evictions: Evictions = { max_age: 0, max_msgs: 0, max_bytes: 0, max_msgs_per_subject: 0 };
  /** Standalone: streams with more removals than one checkpoint should list. */
  readonly unrecordedRemovals = new Set<StreamChannel>();
  /** Indexed streams whose consumers may still have removed messages pending. */
  readonly unreleased = new Set<StreamChannel>();
  /** The consumers of streams that have just got an index, until {@link selectInAdvance} has seen them. */
  readonly unselected: Consumer[] = [];
  /** What these operations will do to a stream, as determined in advance. */
  readonly streamChanges = new WeakMap<Operation, StreamChange | Refusal>();
  /** Why these operations cannot add their consumer to a work queue, or `undefined`, as determined in advance. */
  readonly queueConflicts = new WeakMap<Operation, ApiError | undefined>();
  #effects: Effect[] = [];
  /** The consumer for which a pass was asked since the last {@link emit}. */
  #dispatched: Consumer | undefined;
  /** The newest effect whose list of sequences may still grow. */
  #run:
    | { readonly kind: "sent" | "acked"; readonly subscription: Subscription; readonly sequences: Sequence[] }
    | undefined;

  constructor(state: State, settings: MachineSettings) {
    this.state = state;
    this.settings = settings;
  }

  emit(effect: Effect): void {
    this.#run = this.#dispatched = undefined;
    this.#effects.push(effect);
  }

  /** Emits an effect that only schedules work for the end of the turn, so that later acks may join an earlier effect. */
  emitForTurnEnd(effect: Extract<Effect, { kind: "dispatch" | "propose ack" }>): void {
    this.#effects.push(effect);
  }

  /** Emits that `sequence` is no longer pending. Consecutive calls for one subscription share an effect. */
  acked(subscription: Subscription, sequence: Sequence): void {
    this.#extendRun("acked", subscription, sequence);
  }

  /** Emits that `sequence` was sent. Consecutive calls for one subscription share an effect. */
  sent(subscription: Subscription, sequence: Sequence): void {
    this.#extendRun("sent", subscription, sequence);
  }

  #extendRun(kind: "sent" | "acked", subscription: Subscription, sequence: Sequence): void {
    if (this.#run?.kind === kind && this.#run.subscription === subscription) this.#run.sequences.push(sequence);
    else this.#effects.push(this.#run = { kind, subscription, sequences: [sequence] });
  }

  log(level: "notice" | "warn" | "error" | "debug", text: string): void {
    this.emit({ kind: "log", level, text });
  }

  /** Logs a debug line. `text` is called only if debug logging is on. */
  debug(text: () => string): void {
    if (this.settings.debugging === true) this.log("debug", text());
  }

  /** Asks for a delivery round on `channel`, unless one is asked for already. */
  askMore(channel: Channel): void {
    if (!this.leading || channel.moreAsked) return;
    channel.moreAsked = true;
    this.emit({ kind: "more", channel: channel.name });
  }

  /** Asks for a dispatch pass of `consumer`. */
  askDispatch(consumer: Consumer): void {
    if (!this.leading || this.#dispatched === consumer) return;
    this.#dispatched = consumer;
    this.emitForTurnEnd({ kind: "dispatch", consumer });
  }

  take(): Effect[] {
    const effects = this.#effects;
    this.#run = this.#dispatched = undefined;
    if (effects.length > 0) this.#effects = [];
    return effects;
  }
}
