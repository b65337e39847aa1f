/** Rows of the embedded NATS server: top-level keys and their flags. */
import type { OptionRow } from "./option_row.ts";
import { natsLimitRows } from "./nats_limit_rows.ts";

const MAIN = { group: "nats", section: "Embedded NATS Server Options" } as const;
const LOGGING = { group: "nats", section: "Logging Options" } as const;
const KEY = { group: "nats" } as const;

const addressRows: readonly OptionRow[] = [
  {
    ...KEY,
    kind: "special",
    keys: ["listen"],
    help: "Listen address for clients: `host:port` or a port",
    more: "IPv6 addresses need quotes.",
    defaultText: "none",
  },
  {
    ...MAIN,
    field: "nats.host",
    kind: "string",
    flags: ["a", "net", "addr"],
    keys: ["host", "net"],
    help: "Address to listen on",
    more: "`0.0.0.0` and `::` both mean all IPv4 and IPv6 interfaces.",
  },
  {
    ...MAIN,
    field: "nats.port",
    kind: "int",
    flags: ["p", "port"],
    keys: ["port"],
    help: "Port for clients; -1 picks a free one",
  },
  {
    ...KEY,
    field: "nats.serverName",
    kind: "string",
    flags: ["n", "name", "server_name"],
    keys: ["server_name"],
    help: "Server name; must be unique in a cluster",
    section: "Embedded NATS Server Options",
    defaultText: "the server ID",
  },
  {
    ...KEY,
    field: "nats.clientAdvertise",
    kind: "string",
    flags: ["client_advertise"],
    keys: ["client_advertise"],
    help: "Address to advertise to clients",
    section: "Embedded NATS Server Options",
  },
  {
    ...MAIN,
    field: "nats.pidFile",
    kind: "string",
    flags: ["P", "pid"],
    keys: ["pid_file", "pidfile"],
    help: "File to write the process ID to",
  },
  {
    ...KEY,
    field: "nats.portsFileDir",
    kind: "string",
    flags: ["ports_file_dir"],
    keys: ["ports_file_dir"],
    help: "Directory for a file that lists the ports in use",
    section: "Embedded NATS Server Options",
  },
];

const monitoringRows: readonly OptionRow[] = [
  {
    ...MAIN,
    field: "nats.httpPort",
    kind: "int",
    flags: ["m", "http_port"],
    keys: ["http_port", "monitor_port"],
    help: "HTTP port for monitoring and the status page; -1 picks a free one",
    defaultText: "off",
  },
  {
    ...MAIN,
    field: "nats.httpsPort",
    kind: "int",
    flags: ["ms", "https_port"],
    keys: ["https_port"],
    help: "HTTPS port for monitoring; uses the server's TLS certificate",
    defaultText: "off",
  },
  { ...KEY, kind: "special", keys: ["http"], help: "Monitoring address: `host:port` or a port", defaultText: "off" },
  {
    ...KEY,
    kind: "special",
    keys: ["https"],
    help: "HTTPS monitoring address: `host:port` or a port",
    defaultText: "off",
  },
  {
    ...KEY,
    kind: "special",
    keys: ["http_base_path"],
    help: "Path prefix of the NATS monitoring endpoints; `/streaming` stays at the root",
    defaultText: "`/`",
  },
  {
    ...KEY,
    field: "nats.profPort",
    kind: "int",
    flags: ["profile"],
    keys: ["prof_port"],
    help: "No effect: this server has no profiling port",
    section: "Embedded NATS Server Options",
  },
];

const loggingRows: readonly OptionRow[] = [
  {
    ...LOGGING,
    field: "nats.logFile",
    kind: "string",
    flags: ["l", "log"],
    keys: ["log_file", "logfile"],
    help: "Log file",
  },
  {
    ...KEY,
    field: "nats.logSizeLimit",
    kind: "int",
    flags: ["log_size_limit"],
    keys: ["log_size_limit", "logfile_size_limit"],
    help: "Size in bytes at which the log file is rotated; 0 is never",
    section: "Logging Options",
  },
  {
    ...LOGGING,
    field: "nats.logtime",
    kind: "bool",
    flags: ["T", "logtime"],
    keys: ["logtime"],
    help: "Timestamp log lines",
  },
  {
    ...KEY,
    field: "nats.logtimeUtc",
    kind: "bool",
    flags: ["logtime_utc"],
    keys: ["logtime_utc"],
    help: "Use UTC for log timestamps",
    section: "Logging Options",
    more: "As in the Go server, it takes effect only after a reload that changes logging.",
  },
  {
    ...LOGGING,
    field: "nats.syslog",
    kind: "bool",
    flags: ["s", "syslog"],
    keys: ["syslog"],
    help: "Log to the local syslog",
  },
  {
    ...LOGGING,
    field: "nats.remoteSyslog",
    kind: "string",
    flags: ["r", "remote_syslog"],
    keys: ["remote_syslog"],
    help: "Log to a syslog server, e.g. udp://localhost:514",
  },
  {
    ...LOGGING,
    field: "nats.debug",
    kind: "bool",
    flags: ["D", "debug"],
    keys: ["debug"],
    help: "Enable debug logging for the NATS server",
  },
  {
    ...LOGGING,
    field: "nats.trace",
    kind: "bool",
    flags: ["V", "trace"],
    keys: ["trace"],
    help: "Enable protocol tracing for the NATS server",
  },
  {
    kind: "bool",
    section: "Logging Options",
    flags: ["DV"],
    help: "Enable debug logging and tracing for the NATS server",
    defaultText: "false",
  },
  {
    ...KEY,
    field: "nats.traceVerbose",
    kind: "bool",
    flags: ["VV"],
    keys: ["trace_verbose"],
    help: "Enable tracing, including the system account",
    section: "Logging Options",
  },
  {
    kind: "bool",
    flags: ["DVV"],
    help: "Enable debug logging and verbose tracing",
    section: "Logging Options",
    defaultText: "false",
  },
  {
    ...KEY,
    field: "nats.maxTracedMsgLen",
    kind: "int",
    flags: ["max_traced_msg_len"],
    keys: ["max_traced_msg_len"],
    help: "Maximum payload bytes in a trace line; 0 is unlimited",
    section: "Logging Options",
  },
];

const tlsFlagRows: readonly OptionRow[] = [
  {
    kind: "bool",
    section: "TLS Options",
    flags: ["tls"],
    help: "Enable TLS for clients; false disables the file's `tls` block",
    more: "True requires `-tlscert` and `-tlskey`, even with a `tls` block.",
    defaultText: "false",
  },
  { kind: "string", section: "TLS Options", flags: ["tlscert"], help: "Server certificate", defaultText: "none" },
  {
    kind: "string",
    section: "TLS Options",
    flags: ["tlskey"],
    help: "Private key of the server certificate",
    defaultText: "none",
  },
  {
    kind: "bool",
    section: "TLS Options",
    flags: ["tlsverify"],
    help: "Enable TLS and require client certificates",
    defaultText: "false",
  },
  {
    kind: "string",
    section: "TLS Options",
    flags: ["tlscacert"],
    help: "CA certificates that verify clients",
    defaultText: "none",
  },
];

const routingFlagRows: readonly OptionRow[] = [
  {
    section: "NATS Clustering Options",
    field: "nats.routesFlag",
    kind: "string",
    flags: ["routes"],
    placeholder: "<string, ...>",
    help: "Comma-separated URLs of other servers' route ports",
  },
  {
    section: "NATS Clustering Options",
    field: "nats.cluster.listenFlag",
    kind: "string",
    flags: ["cluster_listen", "cluster"],
    help: "Listen URL for routes, e.g. nats://0.0.0.0:6222; empty disables routes",
  },
];

export const natsRows: readonly OptionRow[] = [
  ...addressRows,
  ...monitoringRows,
  ...loggingRows,
  ...natsLimitRows,
  ...tlsFlagRows,
  ...routingFlagRows,
];
