/** Tells options from positional arguments, which may come in any order. */
import { rowOfFlag } from "../config/mod.ts";

/** Option kinds by name without dashes. A "flag" takes no value. */
export type OptionKinds = Readonly<Record<string, "flag" | "value">>;

/** The options of every admin command. */
export const ADMIN_OPTIONS: OptionKinds = { json: "flag", yes: "flag", wait: "value", without: "value" };

export interface TypedOption {
  readonly name: string;
  /** The text after an equals sign. */
  readonly value: string | undefined;
}

/** Returns `undefined` for a positional argument. */
export function optionIn(argument: string): TypedOption | undefined {
  if (!argument.startsWith("-") || argument === "-") return undefined;
  const [, name = "", value] = /^--?([^=]*)(?:=(.*))?$/s.exec(argument) ?? [];
  return { name, value };
}

/**
 * Returns whether an option gives the server's address in the way of other NATS tools. `-s` alone is the server's
 * syslog flag, and a URL after it would otherwise become an argument, such as a message to publish.
 */
export function isPlace(name: string, next: string | undefined): boolean {
  return name === "server" || (name === "s" && /:\/\/|:\d+$/.test(next ?? ""));
}

/**
 * Returns the kind of a command's option, or else of a server's; `undefined` if it is neither. `next`: the next
 * argument.
 */
export function kindOf(name: string, own: OptionKinds, next: string | undefined): "flag" | "value" | undefined {
  if (Object.hasOwn(own, name)) return own[name];
  if (isPlace(name, next)) return "value";
  const row = rowOfFlag(name);
  return row && (row.kind === "bool" ? "flag" : "value");
}

/** Returns the index of the first positional argument, or -1. */
export function firstWord(args: readonly string[], own: OptionKinds): number {
  for (let at = 0; at < args.length; at++) {
    const option = optionIn(args[at]!);
    if (option === undefined) return at;
    if (option.value === undefined && kindOf(option.name, own, option.value ?? args[at + 1]) === "value") at++;
  }
  return -1;
}
