/** Writes docs/configuration.md from the option rows. Usage: `deno run -A scripts/configuration_doc.ts`. */
import { STORES } from "../src/compose/plugin_list.ts";
import { helpOf } from "../src/config/mod.ts";
import { goDuration } from "../src/protocol/measures.ts";
import type { KeyGroup, OptionRow, ValueKind } from "../src/config/rows/option_row.ts";
import { OPTION_ROWS } from "../src/config/rows/option_rows.ts";
import { natsRows } from "../src/config/rows/nats_rows.ts";
import { processRows } from "../src/config/rows/process_rows.ts";
import { streamingRows } from "../src/config/rows/streaming_rows.ts";
import { UNSUPPORTED_NATS_KEYS } from "../src/config/rows/nats_block_rows.ts";
import { millisText } from "../src/config/language/values.ts";

export const configurationDocPath = "docs/configuration.md";

const introduction = `# Configuration

<!-- Made by scripts/configuration_doc.ts from the option rows in src/config; change those and run it again. -->

Options come from flags and from a configuration file. A flag overrides the file, and the file overrides the default. The
exceptions are \`-cluster_peers\` and \`-encryption_key\`, which the file overrides, and the environment variable
\`NATS_STREAMING_ENCRYPTION_KEY\`, which overrides both once encryption is enabled.

The options have two parts: those of the embedded NATS server, and the streaming options, which cover the store, Raft and
STAN clients. "The Go server" is nats-streaming-server 0.25.6.

- \`-c file\` reads the NATS options and, unless \`-sc\` is given, the streaming options.
- \`-sc file\` reads the streaming options and, unless \`-c\` is given, the NATS options; NATS warnings are then errors.
- \`-t\` treats NATS warnings and ignored security keys as errors. As in the Go server, the server starts if there are none.
- \`-check\` validates the flags and files, and exits. It opens no port and does not read the store.

## Flags

Flags take one dash or two, as \`-name=value\` or \`-name value\`. A boolean takes a value only after \`=\`
(\`-clustered=false\`). The first argument without a leading dash ends the flags. If a flag is repeated, the last value
applies. Sizes take the same suffixes as in files. Durations are numbers with the units \`ns us ms s m h\`, e.g. \`1h30m\`.

## Files

\`\`\`
# NATS part: all top-level keys
port: 4222
cluster {
  listen: 0.0.0.0:6222
  routes: ["nats://host2:6222", "nats://host3:6222"]
}

# Streaming part
streaming {
  id: mycluster
  store: file
  dir: store
  cluster {
    node_id: "a"
    peers: ["b", "c"]
  }
}
\`\`\`

- Files are UTF-8, or UTF-16 with a byte order mark.
- A key is followed by \`:\`, \`=\` or a space. Items end with a newline, \`,\` or \`;\`.
- Keys are case-insensitive. A repeated key replaces the earlier one, with a warning for blocks: two \`streaming\` blocks
  are not merged.
- \`#\` and \`//\` start comments. JSON is valid too.
- Strings are in double quotes with escapes (\`\\t \\n \\r \\" \\\\ \\xHH\`), in single quotes without escapes, or unquoted
  unless they start with a dot (\`dir: "./data"\`). A multi-line string goes between \`(\` and a \`)\` on its own line.
- \`true yes on\` and \`false no off\` are booleans.
- The size suffixes \`k m g t p e\` are powers of 1000, and \`kb mb gb tb pb eb\` powers of 1024. \`10m\` is therefore ten
  million; quote durations, as in \`"10m"\`.
- \`$name\` refers to an earlier key of an enclosing map, or else to an environment variable, which is parsed as a value.
  Where a string is expected, a value that looks like a number or contains spaces is used verbatim.
- \`include "path"\` inserts the keys of another file. The path is relative to the including file.
- Without a \`streaming\` block, all top-level keys are also read as streaming keys. A \`cluster\` block with \`listen\`,
  \`host\`, \`port\`, \`routes\` or \`name\` then configures NATS routes only.
- Unknown keys at the top level and in the \`streaming\` block are ignored with a warning. If one resembles or contains a
  security key, the log and the status page show an error and \`-t\` fails. Unknown keys in other blocks are fatal.
`;

interface Section {
  readonly title: string;
  readonly text?: string;
  readonly rows: (row: OptionRow) => boolean;
}

function inGroup(...groups: readonly KeyGroup[]): (row: OptionRow) => boolean {
  return (row) => row.group !== undefined && groups.includes(row.group);
}

const sections: readonly Section[] = [
  { title: "Process", rows: (row) => processRows.includes(row) },
  {
    title: "Streaming",
    text: "Keys of the `streaming` block.",
    rows: (row) => streamingRows.includes(row) && row.group !== "streaming.tls",
  },
  {
    title: "Streaming: tls",
    text: "Group `tls` of the streaming block: the streaming server's NATS connections.",
    rows: inGroup("streaming.tls"),
  },
  {
    title: "Streaming: store_limits",
    text: "Group `store_limits`, also `limits` or `storelimits`.",
    rows: inGroup("streaming.store_limits"),
  },
  {
    title: "Streaming: limits of one channel",
    text: "Entries of `store_limits.channels`. Omitted limits are inherited; 0 is unlimited.",
    rows: inGroup("streaming.store_limits.channels"),
  },
  {
    title: "Streaming: file_options",
    text: "Group `file_options`, also `file`.",
    rows: (row) =>
      row.group === "streaming.file_options" ||
      (row.group === undefined && row.field?.startsWith("streaming.file.") === true),
  },
  {
    title: "Streaming: sql_options",
    text: "Group `sql_options`, also `sql`, for a store in a [database](databases.md).",
    rows: inGroup("streaming.sql_options"),
  },
  {
    title: "Streaming: cluster",
    text: "Group `cluster`; its presence enables clustering.",
    rows: (row) =>
      row.group === "streaming.cluster" ||
      (row.group === undefined && row.field?.startsWith("streaming.cluster.") === true),
  },
  {
    title: "NATS server",
    text:
      "Top-level keys. They configure the embedded NATS server; logging, monitoring and the pid file also apply to the streaming server.",
    rows: (row) => row.group === "nats" || (natsRows.includes(row) && row.group !== "nats.authorization"),
  },
  { title: "NATS server: authorization", rows: inGroup("nats.authorization") },
  { title: "NATS server: entries of users", rows: inGroup("nats.authorization.users") },
  { title: "NATS server: permissions", rows: inGroup("nats.permissions") },
  { title: "NATS server: entries of accounts", rows: inGroup("nats.accounts") },
  { title: "NATS server: jetstream", rows: inGroup("nats.jetstream") },
  {
    title: "NATS server: tls",
    text: "At the top level for clients and HTTPS; also inside `cluster`, `websocket`, `mqtt` and `leafnodes`.",
    rows: inGroup("nats.tls"),
  },
  { title: "NATS server: cluster", text: "Routes to other NATS servers.", rows: inGroup("nats.cluster") },
  { title: "NATS server: cluster authorization", rows: inGroup("nats.cluster.authorization") },
  { title: "NATS server: websocket", text: "The port for clients in browsers.", rows: inGroup("nats.websocket") },
  { title: "NATS server: websocket authorization", rows: inGroup("nats.websocket.authorization") },
  {
    title: "NATS server: mqtt",
    text: "See [MQTT](mqtt.md). A limit applies to each account.",
    rows: inGroup("nats.mqtt"),
  },
  {
    title: "NATS server: mqtt authorization",
    text: "As in `websocket`. The MQTT password may be the token.",
    rows: inGroup("nats.mqtt.authorization"),
  },
  {
    title: "NATS server: mqtt bridges",
    text: "The keys of each named block. See [Bridges](bridges.md).",
    rows: inGroup("nats.mqtt.bridges"),
  },
  { title: "NATS server: mqtt fleet", text: "See [Fleet](fleet.md).", rows: inGroup("nats.mqtt.fleet") },
  {
    title: "NATS server: leafnodes",
    text: "Hubs and leaf nodes; see [leaf nodes](leaf-nodes.md#the-connection).",
    rows: inGroup("nats.leafnodes"),
  },
  { title: "NATS server: leafnodes authorization", rows: inGroup("nats.leafnodes.authorization") },
  { title: "NATS server: leafnodes remotes", rows: inGroup("nats.leafnodes.remotes") },
];

/** The text of the document. */
export function configurationDoc(): string {
  const parts = sections.map(sectionText);
  const refused = UNSUPPORTED_NATS_KEYS.map((key) => `\`${key}\``).join(", ");
  const idle = OPTION_ROWS.filter((row) => row.idle === true).map(idleText).join("");
  return `${introduction}\n${parts.join("\n")}\n## Options that do nothing\n\n` +
    `These are accepted so that the Go server's command lines and files keep working:\n\n${idle}\n## NATS features that are refused\n\n` +
    `Top-level keys of features that this server does not have are errors, unless they switch the feature off: ${refused}.\n`;
}

function idleText({ flags = [], keys = [], help }: OptionRow): string {
  return `- ${[...flags.map((flag) => `\`-${flag}\``), ...keys.map((key) => `\`${key}\``)].join(", ")}: ${help}.\n`;
}

function sectionText({ title, text, rows }: Section): string {
  const lines = OPTION_ROWS.filter((row) => rows(row) && row.idle !== true).map(rowText);
  if (lines.length === 0) return `## ${title}\n\n${text}\n`;
  const lead = text === undefined ? "" : `${text}\n\n`;
  return `## ${title}\n\n${lead}| Flags | Keys | Type | Default | Meaning |\n| --- | --- | --- | --- | --- |\n${
    lines.join("")
  }`;
}

function rowText(row: OptionRow): string {
  const flags = (row.flags ?? []).map((flag) => `\`-${flag}\``).join(", ");
  const keys = (row.keys ?? []).map((key) => `\`${key}\``).join(", ");
  const help = helpOf(row, STORES);
  const meaning = row.more === undefined ? `${help}.` : `${help}. ${row.more}`;
  const cells = [flags || "–", keys || "–", typeText(row), defaultText(row), meaning];
  return `| ${cells.map((cell) => cell.replaceAll("|", "\\|")).join(" | ")} |\n`;
}

const typeNames: Readonly<Record<Exclude<ValueKind, "special">, string>> = {
  string: "string",
  bool: "bool",
  int: "int",
  size: "size",
  duration: "duration",
  age: "duration",
  strings: "list",
};

/** Returns the type's name in the manual. */
function typeText(row: OptionRow): string {
  if (row.type !== undefined) return row.type;
  if (row.kind !== "special") return typeNames[row.kind];
  if (/^(?:Map|What the user|Permissions of)/.test(row.help)) return "map";
  if (/^Array/.test(row.help)) return "list";
  if (row.defaultText === "false") return "bool";
  if (/^Seconds/.test(row.help)) return "number";
  return typeof row.default === "number" ? "int" : "string";
}

function defaultText(row: OptionRow): string {
  if (row.defaultText !== undefined) return row.defaultText;
  if (row.field === undefined) return "–";
  const value = row.default;
  if (value === "") return "none";
  if (typeof value === "bigint") return goDuration(value);
  return typeof value === "number" && row.kind === "duration" ? millisText(value) : `${value}`;
}

/** Returns a violation if `text`, the committed document, differs from the generated one. */
export function configurationDocViolations(text: string | undefined): string[] {
  if (text === configurationDoc()) return [];
  return [`${configurationDocPath} is not up to date; run: deno run -A scripts/configuration_doc.ts`];
}

if (import.meta.main) {
  await Deno.writeTextFile(new URL(`../${configurationDocPath}`, import.meta.url), configurationDoc());
}
