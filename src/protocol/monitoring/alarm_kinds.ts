/** The code and the remedy of an alarm. Nodes exchange alarms as texts, and some may run an earlier release. */
import type { Finding } from "./diagnosis.ts";

type AlarmKind = Pick<Finding, "code" | "remedy">;

const SEE_LOG = "Look up the last [ERR] or [WRN] line of the log in docs/troubleshooting.md.";

export const MISSED_ALARM = / removed from .* before delivery to /;

const KINDS: readonly (AlarmKind & { readonly pattern: RegExp })[] = [
  {
    pattern: /^(node ".*?": )?configuration: .* in ".*" expires on /,
    code: "certificate_expiring",
    remedy: "Renew the certificate, and reload the server.",
  },
  {
    pattern: /^(node ".*?": )?configuration: .* in ".*" (has expired on|is not valid before) /,
    code: "configuration",
    remedy: "Check this host's clock. If it is right, replace the certificate and reload the server.",
  },
  {
    pattern: /^(node ".*?": )?configuration: /,
    code: "configuration",
    remedy: "Correct the configuration, and reload or restart the server.",
  },
  {
    pattern: /^(node ".*?": )?at its present growth, /,
    code: "disk_filling",
    remedy: "Enlarge the disk, or give the streams that grow a max_bytes or max_age that fits it.",
  },
  {
    pattern: /^(node ".*?": )?the leaf remote .* is not connected: .*Loop detected/,
    code: "leaf_disconnected",
    remedy: 'Remove the second way to that hub. The nodes of one cluster belong into the "urls" of one remote.',
  },
  {
    pattern: /^(node ".*?": )?the leaf remote .*TLS handshake error: .*certificate/,
    code: "leaf_disconnected",
    remedy: "Check this host's clock, the dates and names of the hub's certificate, and the remote's ca_file. " +
      "Messages in local streams wait meanwhile.",
  },
  {
    pattern: /^(node ".*?": )?the leaf remote /,
    code: "leaf_disconnected",
    remedy: "Start the hub, or correct the remote's URL, credentials, CA or proxy in leafnodes.remotes and reload. " +
      "Messages in local streams wait meanwhile.",
  },
  {
    pattern: /^(node ".*?": )?the leaf connection with .* has dropped /,
    code: "leaf_dropping",
    remedy:
      "Raise that limit, or the memory. On a slow link, store these messages in a stream that the other side sources. " +
      "This warning ends five minutes after the last drop.",
  },
  {
    pattern: /^(node ".*?": )?the flag -restore_mode /,
    code: "configuration",
    remedy: 'Run "restore", and then start the server without this flag.',
  },
  {
    pattern: /^(node ".*?": )?the clients are near max_connections /,
    code: "limit_near",
    remedy: "Raise max_connections and reload, or close clients. At the limit, admin commands cannot connect either.",
  },
  {
    pattern: /^(node ".*?": )?lame duck mode /,
    code: "node_silent",
    remedy: "Wait until it has stopped, and start it again. Do not stop another node before that.",
  },
  {
    pattern: /^(node ".*?": )?unrelated leaf nodes /,
    code: "configuration",
    remedy: "Stop the one that was replaced, or give each its own domain and source.",
  },
  { pattern: /^node ".*?": the certificate /, code: "configuration", remedy: "Renew it, and reload that node." },
  {
    pattern: /^node .* cannot reach node /,
    code: "route_down",
    remedy: "Repair the route between the two; their logs have its error. Do not stop the leader before that.",
  },
  {
    pattern: /left on the disk of |no space|^the disk of node .* is (almost )?full/i,
    code: "disk_low",
    remedy: 'Enlarge the disk, delete other files on it, or purge the largest of "nats-streaming-server channel ls". ' +
      "No restart is needed.",
  },
  {
    pattern: /^(node ".*?": )?the memory budget /,
    code: "memory_low",
    remedy: "Purge or delete streams, remove consumers or sessions, or raise the memory limit and restart. " +
      "At the limit, new connections and whatever adds state are refused.",
  },
  {
    pattern: /^the store is offline: /i,
    code: "memory_low",
    remedy: 'Raise the memory limit and restart, or delete the largest of "nats-streaming-server channel ls". ' +
      "The messages are intact.",
  },
  {
    pattern: /^stream .* is offline.*: its index /,
    code: "memory_low",
    remedy: "Its messages are intact: raise the memory limit, delete other streams, or remove its oldest messages " +
      'with "channel purge", and then restart. A deletion of that stream needs no restart.',
  },
  {
    pattern: /^the disk of node .* is slow/,
    code: "alarm",
    remedy: "Stop other work on that disk, or move the node to a faster one.",
  },
  {
    pattern: /^node .* does not vote/,
    code: "node_behind",
    remedy: "Keep the other nodes running until it has caught up.",
  },
  {
    pattern: /^the state of node .* differs/,
    code: "alarm",
    remedy: "Stop that node, move its directories away, and start it. It copies the leader's data.",
  },
  { pattern: /^the clocks? of nodes? /, code: "alarm", remedy: "Synchronize the clocks of all nodes, e.g. with NTP." },
  {
    pattern: /^The cluster has \d+ voters/,
    code: "alarm",
    remedy: "Start one more node, or remove one from the cluster.",
  },
  {
    pattern: / cannot become a dead letter /,
    code: "alarm",
    remedy: "Create the stream or channel for the dead letters, or make room in it. The server keeps trying.",
  },
  {
    pattern: MISSED_ALARM,
    code: "alarm",
    remedy: "Raise the limits, or consume faster. This warning ends after an hour.",
  },
];

export function kindOfAlarm(text: string): AlarmKind {
  const { code = "alarm", remedy = SEE_LOG } = KINDS.find(({ pattern }) => pattern.test(text)) ?? {};
  return { code, remedy };
}
