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
 * Returns whether an option gives the server's address in the way of other NATS tools. `-s` is the server's syslog flag
 * only without a value. A host after it would otherwise become an argument, and the command would act on the local server.
 */
export function isPlace(name: string, next: string | undefined): boolean {
  return name === "server" || (name === "s" && next !== undefined && !/^(-|([01tf]|true|false)$)/i.test(next));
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

/**
 * Returns the first positional argument, which should be one of `words`, and the other arguments. After `-s`, such a word
 * is not an address.
 */
export function firstWord(
  args: readonly string[],
  own: OptionKinds,
  words: readonly string[],
): { readonly word: string | undefined; readonly before: readonly string[]; readonly others: readonly string[] } {
  const before: string[] = [];
  for (let at = 0; at < args.length; at++) {
    const [argument = "", next] = args.slice(at, at + 2);
    const option = optionIn(argument);
    if (option === undefined) return { word: argument, before, others: [...before, ...args.slice(at + 1)] };
    const isSyslog = option.name === "s" && option.value === undefined && words.includes(next ?? "");
    before.push(isSyslog ? "-s=true" : argument);
    if (isSyslog || option.value !== undefined || kindOf(option.name, own, next) !== "value") continue;
    before.push(...args.slice(++at, at + 1));
  }
  return { word: undefined, before, others: before };
}
