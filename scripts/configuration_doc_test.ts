/** The generated documentation is up to date, names every flag and every key, and its defaults are the server's. */
import assert from "node:assert/strict";
import type { Options } from "../src/config/mod.ts";
import { parseCommandLine } from "../src/config/with_files.ts";
import type { KeyGroup, OptionRow } from "../src/config/rows/option_row.ts";
import { OPTION_ROWS as ALL_ROWS } from "../src/config/rows/option_rows.ts";
import { usage } from "../src/config/usage.ts";
import { configurationDoc, configurationDocPath, configurationDocViolations } from "./configuration_doc.ts";

/** The options that the document lists. */
const OPTION_ROWS = ALL_ROWS.filter(({ idle }) => idle !== true);

Deno.test("docs/configuration.md is what the option rows say", () => {
  const text = Deno.readTextFileSync(new URL(`../${configurationDocPath}`, import.meta.url));
  assert.deepEqual(configurationDocViolations(text), []);
});

Deno.test("an outdated document is reported with the remedy", () => {
  const [complaint, ...others] = configurationDocViolations(`${configurationDoc()} `);
  assert.match(complaint ?? "", /not up to date; run: deno run -A scripts\/configuration_doc\.ts$/);
  assert.deepEqual(others, []);
});

/** The option table's lines, split into cells: flags, keys, type, default, meaning. */
const table = configurationDoc().split("\n").filter((line) => /^\| [`–]/.test(line))
  .map((line) => line.split(/(?<!\\)\|/).slice(1, -1).map((cell) => cell.trim()));

/** What the document says of an option. */
function documented(row: OptionRow): { readonly type: string; readonly value: string } {
  const flags = (row.flags ?? []).map((flag) => `\`-${flag}\``).join(", ") || "–";
  const keys = (row.keys ?? []).map((key) => `\`${key}\``).join(", ") || "–";
  const help = row.help.replaceAll("|", "\\|");
  const found = table.filter((cells) => cells[0] === flags && cells[1] === keys && cells[4]?.startsWith(help));
  assert.ok(found.length > 0, `${flags} ${keys} is not in the document`);
  const [, , type = "", value = ""] = found[0] ?? [];
  return { type, value };
}

Deno.test("every option appears in the document once, with its flags and keys", () => {
  assert.equal(table.length, OPTION_ROWS.length);
  for (const row of OPTION_ROWS) documented(row);
});

/** The syntax of each type's values. Any other default is prose, such as "off" or "a random id". */
const written: Readonly<Record<string, RegExp>> = {
  bool: /^(true|false)$/,
  int: /^-?\d+$/,
  size: /^\d+$/,
  duration: /^(\d+(\.\d+)?(h|m|s|ms|us|ns))+$/,
};

Deno.test("a default that is a value is one of the option's type", () => {
  for (const row of OPTION_ROWS) {
    const { type, value } = documented(row);
    const others = Object.entries(written).filter(([name, form]) => form.test(value) && name !== type);
    const fits = written[type]?.test(value) ?? false;
    if (!fits && type in written) assert.deepEqual(others, [], `${settingText(row)}: ${type} with default ${value}`);
  }
});

Deno.test("every default in the document, given as a flag, changes nothing", () => {
  const unset = optionsOf([]);
  for (const row of OPTION_ROWS) {
    const { type, value } = documented(row);
    if (!written[type]?.test(value) || isChosenLater(row)) continue;
    for (const flag of row.flags ?? []) {
      // The first is refused without certificates whatever its value; the others are requests.
      if (/^(tlsverify|t|h|help|v|version|help_tls)$/.test(flag)) continue;
      assert.deepEqual(optionsOf([`-${flag}=${value}`]), unset, `-${flag}=${value}`);
    }
  }
});

/** The block of each key. A block whose mere presence has an effect is also in the baseline file. */
const blocks: Partial<Record<KeyGroup, (line: string) => string>> = {
  "streaming": (line) => `streaming {\n${line}\n}`,
  "streaming.tls": (line) => `streaming { tls {\n${line}\n} }`,
  "streaming.store_limits": (line) => `streaming { store_limits {\n${line}\n} }`,
  "streaming.file_options": (line) => `streaming { file_options {\n${line}\n} }`,
  "streaming.sql_options": (line) => `streaming { sql_options {\n${line}\n} }`,
  "streaming.cluster": (line) => `streaming { store: file, dir: data, cluster {\n${line}\n} }`,
  "nats": (line) => `streaming {}\n${line}`,
  "nats.cluster": (line) => `streaming {}\ncluster {\nport: 6222\n${line}\n}`,
};

Deno.test("every default in the document, given as a key of a file, changes nothing", () => {
  let tried = 0;
  for (const row of OPTION_ROWS) {
    const { type, value } = documented(row);
    const block = row.group === undefined ? undefined : blocks[row.group];
    if (block === undefined || !written[type]?.test(value) || isChosenLater(row)) continue;
    const unset = optionsOf(["-c", "file"], block(""));
    for (const key of row.keys ?? []) {
      const text = type === "duration" ? `"${value}"` : value;
      assert.deepEqual(optionsOf(["-c", "file"], block(`${key}: ${text}`)), unset, `${row.group}: ${key}: ${text}`);
      tried += 1;
    }
  }
  assert.ok(tried > 100, `only ${tried} keys have a default that is a value`);
});

Deno.test("the document and -help name the same defaults", () => {
  for (const row of OPTION_ROWS) {
    if (row.section === undefined || row.flags === undefined) continue;
    const flag = new RegExp(`^ .*-${row.flags.at(-1)}(?=[ [])`);
    const line = usage().split("\n").find((each) => flag.test(each) && each.includes(row.help.replaceAll("`", ""))) ??
      "";
    const told = / \(default: (.*)\)$/.exec(line)?.[1];
    if (told !== undefined) assert.equal(documented(row).value.replaceAll("`", ""), told, line);
  }
});

/** Whether the options distinguish an unset value from an explicit default. */
function isChosenLater(row: OptionRow): boolean {
  return /^streaming\.cluster\.(sync|raft\w+Timeout)$/.test(row.field ?? "");
}

function settingText(row: OptionRow): string {
  return row.flags?.at(-1) ?? row.keys?.[0] ?? row.help;
}

function optionsOf(args: readonly string[], file = ""): Options {
  const result = parseCommandLine(args, { read: () => file, env: () => undefined });
  if (result.kind !== "run") assert.fail(`${args.join(" ")}: ${JSON.stringify(result)}\n${file}`);
  return result.options;
}
