/**
 * An alarm is a problem of a server or its cluster. The code that finds the problem gives it a kind, and every decision
 * depends on that kind alone. The text is for people.
 */
import type { Finding } from "./diagnosis.ts";

export interface Alarm {
  readonly kind: AlarmKind;
  readonly text: string;
  /** The node that has the problem. Absent on a standalone server, and for a problem of the whole cluster. */
  readonly node?: string;
}

export interface AlarmTraits extends Pick<Finding, "code" | "remedy"> {
  /** A warning by default. */
  readonly level?: "notice";
  /** Whether a node with this alarm cannot stand in for another one, although it may vote. */
  readonly blocksRestart?: true;
}

const SEE_LOG = "Look up the last [ERR] or [WRN] line of the log in docs/troubleshooting.md.";
const FREE_SPACE =
  'Enlarge the disk, delete other files on it, or purge the largest of "nats-streaming-server channel ls". ' +
  "No restart is needed.";
const STREAMS_WAIT = "Messages in local streams wait meanwhile.";
const ODD_VOTERS = "Start one more node, or remove one from the cluster.";

/** Nodes exchange these keys, so a key is never renamed. */
const TRAITS = {
  other: { code: "alarm", remedy: SEE_LOG },
  configuration: { code: "configuration", remedy: "Correct the configuration, and reload or restart the server." },
  certificate_expiring: { code: "certificate_expiring", remedy: "Renew the certificate, and reload the server." },
  certificate_invalid: {
    code: "configuration",
    remedy: "Check this host's clock. If it is right, replace the certificate and reload the server.",
  },
  restore_mode: { code: "configuration", remedy: 'Run "restore", and then start the server without this flag.' },
  connections_near: {
    code: "limit_near",
    remedy: "Raise max_connections and reload, or close clients. At the limit, admin commands cannot connect either.",
  },
  lame_duck: {
    code: "node_silent",
    remedy: "Wait until it has stopped, and start it again. Do not stop another node before that.",
  },
  leaf_disconnected: {
    code: "leaf_disconnected",
    remedy: "Start the hub, or correct the remote's URL, credentials, CA or proxy in leafnodes.remotes and reload. " +
      STREAMS_WAIT,
  },
  leaf_loop: {
    code: "leaf_disconnected",
    remedy: 'Remove the second way to that hub. The nodes of one cluster belong into the "urls" of one remote.',
  },
  leaf_certificate: {
    code: "leaf_disconnected",
    remedy: "Check this host's clock, the dates and names of the hub's certificate, and the remote's ca_file. " +
      STREAMS_WAIT,
  },
  leaf_dropping: {
    code: "leaf_dropping",
    remedy:
      "Raise that limit, or the memory. On a slow link, store these messages in a stream that the other side sources. " +
      "This warning ends five minutes after the last drop.",
  },
  leaf_shared_domain: {
    code: "configuration",
    remedy: "Stop the one that was replaced, or give each its own domain and source.",
  },
  disk_filling: {
    code: "disk_filling",
    remedy: "Enlarge the disk, or give the streams that grow a max_bytes or max_age that fits it.",
  },
  disk_low: { code: "disk_low", remedy: FREE_SPACE },
  disk_slow: { code: "alarm", remedy: "Stop other work on that disk, or move the node to a faster one." },
  store_full: { code: "disk_low", remedy: FREE_SPACE, blocksRestart: true },
  store_failed: { code: "alarm", remedy: SEE_LOG, blocksRestart: true },
  memory_low: {
    code: "memory_low",
    remedy: "Purge or delete streams, remove consumers or sessions, or raise the memory limit and restart. " +
      "At the limit, the largest holder is refused first.",
  },
  store_offline: {
    code: "memory_low",
    remedy: 'Raise the memory limit and restart, or delete the largest of "nats-streaming-server channel ls". ' +
      "The messages are intact.",
  },
  stream_offline: {
    code: "memory_low",
    remedy: "Its messages are intact: raise the memory limit, delete other streams, or remove its oldest messages " +
      'with "channel purge", and then restart. A deletion of that stream needs no restart.',
  },
  node_silent: { code: "node_silent", remedy: "Start it, or repair its routes." },
  route_down: {
    code: "route_down",
    remedy: "Repair the route between the two; their logs have its error. Do not stop the leader before that.",
  },
  log_distrusted: { code: "node_behind", remedy: "Keep the other nodes running until it has caught up." },
  state_differs: {
    code: "alarm",
    remedy: "Stop that node, move its directories away, and start it. It copies the leader's data.",
    blocksRestart: true,
  },
  clocks_differ: { code: "alarm", remedy: "Synchronize the clocks of all nodes, e.g. with NTP." },
  // An even number of voters is only wasteful, except that two survive no failure.
  even_voters: { code: "alarm", remedy: ODD_VOTERS, level: "notice" },
  two_voters: { code: "alarm", remedy: ODD_VOTERS },
  dead_letter_refused: {
    code: "alarm",
    remedy: "Create the stream or channel for the dead letters, or make room in it. The server keeps trying.",
  },
  missed: { code: "alarm", remedy: "Raise the limits, or consume faster. This warning ends after an hour." },
} as const satisfies Record<string, AlarmTraits>;

export type AlarmKind = keyof typeof TRAITS;

export function isAlarmKind(kind: unknown): kind is AlarmKind {
  return typeof kind === "string" && Object.hasOwn(TRAITS, kind);
}

/** A later release may send a kind that this one does not know. */
export function traitsOf({ kind }: Pick<Alarm, "kind">): AlarmTraits {
  return isAlarmKind(kind) ? TRAITS[kind] : TRAITS.other;
}
