/** The findings that the `doctor` command and the status page report. */

/** The share of a limit at which a warning appears. */
export const NEAR = 0.9;

export const FINDING_CODES = [
  // A consumer or a subscription
  "paused",
  "max_ack_pending",
  "no_pull",
  "no_subscriber",
  "flow_control",
  "priority_group",
  "redelivering",
  "blocked_key",
  "exhausted",
  "missed",
  "send_failed",
  "client_silent",
  "offline",
  // A stream, an account or the server
  "source_failing",
  "source_lagging",
  "source_silent",
  "source_missed",
  "source_unidentified",
  "source_unverified",
  "withheld",
  "queue_full",
  "limit_near",
  // An MQTT bridge
  "bridge_disconnected",
  "bridge_blocked",
  "bridge_dropping",
  "bridge_removed",
  // MQTT devices, and the hosts of a fleet
  "device_shared_id",
  "device_denied_publish",
  "device_oversized",
  "device_refused_login",
  "device_failed_handshake",
  "host_offline",
  "host_behind",
  "host_problem",
  "host_unreadable",
  // The server or the cluster
  "no_leader",
  "not_serving",
  "node_silent",
  "node_behind",
  "route_down",
  "upgrade_pending",
  "declaration_pending",
  "data_lost",
  "disk_low",
  "disk_filling",
  "certificate_expiring",
  "nodes_differ",
  "memory_low",
  "leaf_disconnected",
  "leaf_dropping",
  "alarm",
  "configuration",
  "not_examined",
] as const;

export type FindingCode = typeof FINDING_CODES[number];

/** One problem. Its texts contain no payloads and no subjects of stored messages, so they reveal no keys. A bridge's finding names the topic that it cannot forward. */
export interface Finding {
  readonly code: FindingCode;
  /** `error`: clients are not served. `warning`: something needs attention. `notice`: it may be intended. */
  readonly level: "error" | "warning" | "notice";
  /** For example `consumer "billing" of stream "ORDERS"`. */
  readonly about: string;
  readonly cause: string;
  readonly remedy: string;
  /** The JetStream domain that is out of reach, if that is the cause. */
  readonly domain?: string;
}

/** What a diagnosis covers. */
export interface DiagnosisScope {
  /** A stream or a channel; empty for all. */
  readonly name: string;
  /** A consumer, durable or queue group of it; empty for all. */
  readonly consumer: string;
  /** Whether the streams of all accounts are included. */
  readonly isSystem: boolean;
}

/** What was examined. */
export interface Examined {
  readonly nodes: number;
  readonly streams: number;
  readonly consumers: number;
  readonly channels: number;
  readonly subscriptions: number;
}

export interface Diagnosis {
  /** Sorted by level, the most severe first. */
  readonly findings: readonly Finding[];
  /** The number of findings that were left out of a long list. */
  readonly omitted: number;
  readonly examined: Examined;
  /**
   * The milliseconds since the least recent contact with an origin in another domain or account, among those that have no
   * finding. Absent if there is no such origin.
   */
  readonly contact_age?: number;
}

const RANKS: Readonly<Record<Finding["level"], number>> = { error: 0, warning: 1, notice: 2 };

export function bySeverity(a: Finding, b: Finding): number {
  return RANKS[a.level] - RANKS[b.level];
}

/** What may be wrong with a mirror or source that is running. */
export interface CopyDoubts {
  /** The messages that the origin has recently removed before they were copied. */
  readonly missed: number;
  /**
   * The same for a copy with a filter, which cannot know their subjects. Unless `isCertain`, it may have passed them
   * before a restart or a leader change.
   */
  readonly unread: { readonly count: number; readonly isCertain: boolean } | undefined;
  /** The origin does not tell which stream it is. */
  readonly isUnidentified: boolean;
  /** The position at which it has recently continued although the origin may have been replaced. */
  readonly unverified: number;
  /** The milliseconds after the last contact in which no heartbeat is due. */
  readonly pause: number;
}
