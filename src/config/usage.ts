/** The texts of `-help`, `--help-all` and `-help_tls`, made from the rows. */
import { CIPHER_SUITES, CURVES } from "./tls_names.ts";
import { HELP_SECTIONS, OPTION_ROWS, type OptionRow, type ValueKind } from "./rows/mod.ts";
import { millisText } from "./language/mod.ts";
import { listedStores, type StoreType } from "./store_type.ts";

const PLACEHOLDERS: Readonly<Record<ValueKind, string>> = {
  string: "<string>",
  bool: "<bool>",
  int: "<int>",
  size: "<size>",
  duration: "<duration>",
  age: "<duration>",
  strings: "<string, ...>",
  special: "<string>",
};

const INTRODUCTION = `
A NATS server with durable streams that serves JetStream, MQTT and NATS Streaming (STAN).

Usage: nats-streaming-server [options]
       nats-streaming-server <command> [arguments]

Commands (each has its own -h):
    local-cluster                  Run a three-node cluster on this machine
    doctor                         Explain stuck consumers and check a cluster's health
    backup, restore, source        Back up to a file; restore it; reset a stream's source
    cluster, channel, sub, client  Manage nodes; manage STAN channels, subscriptions and clients
    session, retained              Manage MQTT sessions and retained messages
    fleet                          List the edge hosts of a hub
    pub, read, bench               Publish to a channel; print its messages; measure a server
    jetstream, inspect, export-go  Copy to nats-server; check stored data; convert it for Go
    completion                     Print a shell completion script

Examples:
    nats-streaming-server -js -sd data -m 8222    # JetStream, data in ./data, status page on 8222
    nats-streaming-server -c server.conf          # a file of nats-server or of the Go STAN server
    nats-streaming-server -c server.conf -check   # validate it and exit
`;

/** The text of `-help`, with its final line feed. It fits a terminal of 24 lines. */
export function briefUsage(): string {
  return `${INTRODUCTION}
-p sets the client port (default: 4222), and -v shows the version. --help-all lists every option.
`;
}

const SYNTAX = "Options take one dash or two. Disable a boolean with =false, e.g. -administration=false.";

const WIDTH = 100;
/** The column at which the descriptions of options start. */
const MARGIN = 40;

/** The text of `--help-all`, with its final line feed. */
export function usage(stores?: readonly StoreType[]): string {
  const sections = HELP_SECTIONS.map((section) => {
    const rows = OPTION_ROWS.filter((row) => row.section === section && row.flags !== undefined && row.idle !== true);
    return `${section}:\n${rows.map((row) => usageLines(row, stores)).join("")}`;
  });
  return `${INTRODUCTION}\n${SYNTAX}\n\n${sections.join("\n")}\n`;
}

/** Wraps the description at the right margin. Names that are too wide for their column get a line of their own. */
function usageLines(row: OptionRow, stores: readonly StoreType[] | undefined): string {
  const names = usageNames(row);
  const lines = names.length < MARGIN - 1 ? [names.padEnd(MARGIN - 1)] : [names, " ".repeat(MARGIN - 1)];
  for (const word of `${helpOf(row, stores).replaceAll("`", "")}${defaultOf(row)}`.split(/(?<!\(default:) /)) {
    if (lines.at(-1)!.length + 1 + word.length > WIDTH) lines.push(" ".repeat(MARGIN - 1));
    lines[lines.length - 1] += ` ${word}`;
  }
  return `${lines.join("\n")}\n`;
}

/** Returns an option's one-line description; for the store type, with the available types. */
export function helpOf({ field, help }: OptionRow, stores: readonly StoreType[] = []): string {
  return field === "streaming.store" && stores.length > 0 ? `${help}: ${listedStores(stores)}` : help;
}

function usageNames(row: OptionRow): string {
  const flags = row.flags ?? [];
  const short = flags.length > 1 && flags[0]!.length <= 3 ? `-${flags[0]},` : "";
  const long = flags.at(-1) ?? "";
  const dashes = /^[a-z]{2}[a-z_]/.test(long) ? "--" : "-";
  const value = row.kind === "bool" ? "" : ` ${row.placeholder ?? PLACEHOLDERS[row.kind]}`;
  return `    ${short.padEnd(6)}${dashes}${long}${value}`;
}

function defaultOf(row: OptionRow): string {
  if (row.defaultText !== undefined) {
    return /^(none|false)$/.test(row.defaultText) ? "" : ` (default: ${row.defaultText.replaceAll("`", "")})`;
  }
  const value = row.default;
  if (value === "" || value === null || value === undefined || value === false || value === 0 || value === 0n) {
    return "";
  }
  return ` (default: ${row.kind === "duration" ? millisText(value as number) : String(value)})`;
}

/** The text of `-help_tls`, with its final line feed. */
export function tlsUsage(): string {
  return `${TLS_INTRODUCTION}
Available cipher suites include:
${[...CIPHER_SUITES].map((name) => `    ${name}\n`).join("")}
Available curve preferences include:
${CURVES.map((name) => `    ${name}\n`).join("")}`;
}

const TLS_INTRODUCTION = `
Configure TLS for clients in a tls block of the configuration file, and TLS for routes
in the same block inside the cluster block. For example:

    tls {
        cert_file:      "./certs/server-cert.pem"
        key_file:       "./certs/server-key.pem"
        ca_file:        "./certs/ca.pem"
        verify:         true
        verify_and_map: true
        timeout:        2

        cipher_suites: [
            "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384",
            "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384",
            "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256",
            "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"
        ]
        curve_preferences: [
            "CurveP256",
            "CurveP384",
            "CurveP521"
        ]
    }

All of the names below are accepted. Cipher suites that the runtime no longer supports
are not offered.
`;
