/** Writes src/library/server_flags.ts, the types of the library's options, from the option rows. Usage: `deno run -A scripts/flag_types.ts`. */
import type { OptionRow, ValueKind } from "../src/config/rows/option_row.ts";
import { OPTION_ROWS } from "../src/config/rows/option_rows.ts";
import { STORES } from "../src/compose/plugin_list.ts";
import { helpOf } from "../src/config/mod.ts";
import { COMMAND_FLAGS } from "../src/library/flag_arguments.ts";

export const flagTypesPath = "src/library/server_flags.ts";

const introduction = `/**
 * The flags of the command line as options of the library.
 * Made by scripts/flag_types.ts from the option rows in src/config; change those and run it again.
 */

/** A number with a unit, e.g. \`"30s"\` or \`"1h30m"\`. */
export type Duration = string;

/** Bytes, or a text with a unit, e.g. \`"10MB"\`. */
export type Size = number | string;

/** Every flag by each of its names, without dashes. What is left out or \`undefined\` has its default. */
export interface ServerFlags {
`;

const types: Readonly<Record<ValueKind, string>> = {
  string: "string",
  bool: "boolean",
  int: "number",
  size: "Size",
  duration: "Duration",
  age: "Duration",
  strings: "readonly string[]",
  special: "string",
};

/** The text of the file. */
export function flagTypes(): string {
  const rows = OPTION_ROWS.filter(({ flags }) => flags?.some((flag) => !COMMAND_FLAGS.includes(flag)));
  return `${introduction}${rows.map(properties).join("")}}\n`;
}

function properties(row: OptionRow): string {
  const { flags = [], kind } = row;
  const [name, ...others] = [...flags].reverse();
  const property = (flag: string, text: string) =>
    `  /** ${text}. */\n  readonly ${flag}?: ${types[kind]} | undefined;\n`;
  const help = `${row.idle === true ? "Does nothing: " : ""}${helpOf(row, STORES)}`;
  return property(name!, help) +
    others.map((other) => property(other, `The same as \`${name}\``)).join("");
}

/** Returns a violation if `text`, the committed file, differs from the generated one. */
export function flagTypesViolations(text: string | undefined): string[] {
  return text === flagTypes() ? [] : [`${flagTypesPath} is not up to date; run: deno run -A scripts/flag_types.ts`];
}

if (import.meta.main) await Deno.writeTextFile(new URL(`../${flagTypesPath}`, import.meta.url), flagTypes());
