/** Collects the errors and warnings of the NATS part of a file, each with its position. */
import { type Entry, natsKind, type Node, withoutLogins } from "../language/mod.ts";
import { keysOf, suggestionFor } from "../similar_keys.ts";

/** Strings that would have the expected type without their quotes. */
const QUOTED: ReadonlyMap<string, RegExp> = new Map([
  ["int64", /^-?\d+(?:[kmgtpe]b?)?$/i],
  ["bool", /^(?:true|false|yes|no|on|off)$/i],
]);

export class NatsProblems {
  readonly warnings: string[] = [];
  readonly errors: string[] = [];

  error(node: Node, text: string): void {
    this.errors.push(`${placeOf(node)}: ${text}`);
  }

  warn(node: Node, text: string): void {
    this.warnings.push(`${placeOf(node)}: ${text}`);
  }

  /** Unknown keys of blocks are errors, unless a variable refers to them. */
  unknownField(entry: Entry): void {
    if (!entry.used) this.error(entry, `unknown field "${entry.key}"${suggestionFor(entry.key, natsKeys())}`);
  }

  wrongType(at: Node, want: string, value: Node = at): undefined {
    this.error(at, `interface conversion: interface {} is ${natsKind(value.value)}, not ${want}`);
    const isQuoted = typeof value.value === "string" && QUOTED.get(want)?.test(value.value) === true;
    if (isQuoted) this.error(at, `hint: remove the quotes; a quoted value is a string, and ${want} is expected here`);
    return undefined;
  }

  /** Returns the string of an entry, or `undefined` after recording an error. */
  string(entry: Node): string | undefined {
    return typeof entry.value === "string" ? entry.value : entry.text ?? this.wrongType(entry, "string");
  }

  boolean(entry: Node): boolean | undefined {
    return typeof entry.value === "boolean" ? entry.value : this.wrongType(entry, "bool");
  }

  integer(entry: Node): number | undefined {
    return typeof entry.value === "bigint" ? Number(entry.value) : this.wrongType(entry, "int64");
  }

  /** Formats the problems for the terminal, one per line. */
  text(): string {
    return withoutLogins([...this.warnings, ...this.errors].map((line) => `${line}\n`).join(""));
  }
}

function natsKeys(): string[] {
  return keysOf((group) => group.startsWith("nats"));
}

function placeOf(node: Node): string {
  return `${node.file}:${node.at.line}:${node.at.column}`;
}
