/**
 * The features that every node of a cluster must have before any node uses them, each with the operations version that
 * introduced it. A leader proposes a feature only when all members have announced that version. A stream records the
 * version whose rules apply to it, so that an entry has the same outcome on every node, and when it is replayed.
 */

/** Grows when an operation, or the way one is applied, is added. A released version never changes. */
export const OPERATIONS_VERSION = 6;

export const Feature = {
  // Release 1.3.0.
  /** Streams, consumers, and copies that replace a message. A node that announces no version has this one. */
  jetStream: 1,

  // Release 1.4.0.
  /** Every message of a stream has its own timestamp. */
  ownTimestamps: 2,
  /** A sealed stream refuses every change when the change is applied. */
  sealedAtApply: 2,
  /** A stream on one literal subject can be indexed. */
  indexedLiterals: 2,
  /** The state machine enforces a stream's limits instead of the store, and counts as nats-server does. */
  replicatedLimits: 2,
  /** Rollups apply to sourced and mirrored messages. */
  rollupsOfCopies: 2,
  /** An expected last sequence is compared with the messages that still exist. */
  exactLastSequence: 2,
  /** Any subject and any transform, a change of the retention policy, and the removal of a mirror. */
  unrestrictedConfigs: 2,
  /** Streams outside the streaming account. */
  accounts: 3,
  /** Counters, atomic and fast batches, `persist_mode`, schedules, and a given consumer at an origin. */
  publishOptions: 3,
  /** The consumer settings of NATS 2.12 and 2.14, ordering by key, and resets. */
  consumerOptions: 3,
  /** A stream is loaded under a temporary name, and becomes visible in one step. */
  loads: 3,
  /** A deletion succeeds although messages were published since its admission. */
  deletionOfBusyChannels: 3,
  /** A purge can move a stream's sequence forward. */
  advancingPurges: 3,
  /** A new index has the exact sizes of the messages that it begins with. */
  exactSizes: 3,
  compression: 3,
  /** A mirror's info has no `subjects`. */
  mirrorsWithoutSubjects: 3,

  // Release 1.5.0.
  /** Retention follows committed acks, and the digest covers them. */
  committedAcks: 4,
  /** A load carries a stream's whole state. */
  exactLoads: 4,
  /** A mirrored or sourced message carries its time at the origin, and a gap takes constant space. */
  originTimes: 4,
  /** Subject transforms work on UTF-8 bytes. */
  byteTransforms: 4,
  /** Only the TTL `never` exempts a message from `max_age`. */
  maxAgeOverTtl: 4,
  /** Turning `allow_batched` off ends the open fast batches. */
  fastBatchesEnd: 4,
  // Release 1.6.0.
  /** An MQTT delivery can have another packet identifier than the one that follows from its sequence. */
  substituteIds: 5,
  /** The consumer of a mirror or source does not count towards `max_consumers`, and may overlap a worker. */
  uncountedCopies: 5,
  /** A leader records a step-down request before it transfers the leadership. */
  recordedStepDowns: 5,
  /** A subject transform may use `random`, and `partition` with 0 or with ten digits. */
  randomTransforms: 5,
  /** A copied message's TTL is recorded while `allow_msg_ttl` is off, and applies once it is on. */
  dormantTtls: 5,
  /** A publish can say which message ids are outside the duplicate window, and no such id makes a duplicate. */
  idCutoffs: 5,
  /** A mirror or source records by how much its origin's clock was set back, and a source where its last copy is. */
  originSetbacks: 5,
  /** A mirror or source records the creation time of its origin, and a source that it was restarted. */
  originIdentities: 5,
  /** Message ids that differ in bytes that are not UTF-8, or in Unicode spaces at their ends, are no duplicates. */
  exactIds: 5,
  /** A correction can move a stream's newest timestamp forward. */
  timeSkips: 5,

  // Release 1.7.0.
  /** The elapsed time and each channel's marks are replicated state. */
  elapsedTime: 6,
  /** A schedule can fire before the due time that a clock that was ahead has given it. */
  earlyFirings: 6,
  /** The members' memory budgets are replicated state. */
  recordedBudgets: 6,
} as const;

export type Feature = typeof Feature[keyof typeof Feature];

/** Whether a stream or a node with this operations version has the feature. */
export function supports({ version }: { readonly version: number }, feature: Feature): boolean {
  return version >= feature;
}

/** A journal, as far as versions go. A standalone server's has no version, and every feature. */
interface Members {
  readonly operationsVersion?: number;
}

/** Returns the newest operations version that every member has. */
export function versionOf({ operationsVersion }: Members): number {
  return operationsVersion ?? OPERATIONS_VERSION;
}

/** Whether every member has announced the feature. */
export function allSupport(journal: Members, feature: Feature): boolean {
  return versionOf(journal) >= feature;
}

/** Whether the feature's rules apply to a stream. A standalone server has no older peer, whatever the stream records. */
export function appliesTo(
  { isClustered }: { readonly isClustered: boolean },
  stream: { readonly version?: number } | undefined,
  feature: Feature,
): boolean {
  return !isClustered || (stream?.version ?? 0) >= feature;
}

/** Whether the stream has yet to be raised to the version that all members have. */
export function isBehind({ version }: { readonly version: number }, journal: Members): boolean {
  return version < versionOf(journal);
}

/** Whether a member lacks a feature of this build. */
export function isUpgradePending(journal: Members): boolean {
  return versionOf(journal) < OPERATIONS_VERSION;
}
