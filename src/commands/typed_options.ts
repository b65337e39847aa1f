/** Options and words as somebody typed them, in any order. */
import { rowOfFlag } from "../config/mod.ts";

/** Options by name without dashes; "flag": without a value. */
export type OptionKinds = Readonly<Record<string, "flag" | "value">>;

/** Of every order for servers that run. */
export const ADMIN_OPTIONS: OptionKinds = { json: "flag", yes: "flag", wait: "value", without: "value" };

export interface TypedOption {
  readonly name: string;
  /** What stands behind an equals sign. */
  readonly value: string | undefined;
}

/** `undefined`: it is a word. */
export function optionIn(argument: string): TypedOption | undefined {
  if (!argument.startsWith("-") || argument === "-") return undefined;
  const [, name = "", value] = /^--?([^=]*)(?:=(.*))?$/s.exec(argument) ?? [];
  return { name, value };
}

/**
 * Whether an option says where the servers are, as other programs for NATS call it. Alone, `-s` is the server's own option
 * for syslog, and a URL behind it would be taken for a word: a message to publish, say.
 */
export function isPlace(name: string, next: string | undefined): boolean {
  return name === "server" || (name === "s" && /:\/\/|:\d+$/.test(next ?? ""));
}

/** An option of the command itself, or else of a server; `undefined`: of neither. `next`: what follows it. */
export function kindOf(name: string, own: OptionKinds, next: string | undefined): "flag" | "value" | undefined {
  if (Object.hasOwn(own, name)) return own[name];
  if (isPlace(name, next)) return "value";
  const row = rowOfFlag(name);
  return row && (row.kind === "bool" ? "flag" : "value");
}

/** Where the first word stands that is no option's value; -1: nowhere. */
export function firstWord(args: readonly string[], own: OptionKinds): number {
  for (let at = 0; at < args.length; at++) {
    const option = optionIn(args[at]!);
    if (option === undefined) return at;
    if (option.value === undefined && kindOf(option.name, own, option.value ?? args[at + 1]) === "value") at++;
  }
  return -1;
}
