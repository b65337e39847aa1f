/** The syntax tree of a configuration file, and the formatting of its values for error messages. */
import type { Position } from "./cursor.ts";
import { isSecret } from "./errors.ts";

/** A date of the file; no option takes one. */
export class ConfigDate {
  constructor(readonly text: string) {}
}

/** A map of the file. Keys are as written; a repeated key holds the last value, in the place of the last. */
export class ConfigMap {
  readonly entries = new Map<string, Entry>();
  /** Maps and arrays that a repeated key has replaced. */
  readonly replaced: { readonly gone: Entry; readonly by: Entry }[] = [];

  set(entry: Entry): void {
    const gone = this.entries.get(entry.key);
    if (gone !== undefined && isBlock(gone.value)) this.replaced.push({ gone, by: entry });
    this.entries.delete(entry.key);
    this.entries.set(entry.key, entry);
  }

  /** Finds a key case-insensitively. If several match, the last one wins. */
  find(key: string): Entry | undefined {
    let found: Entry | undefined;
    for (const entry of this.entries.values()) if (entry.key.toLowerCase() === key) found = entry;
    return found;
  }
}

function isBlock(value: Value): boolean {
  return Array.isArray(value) || value instanceof ConfigMap;
}

/** Integers are 64 bit, hence `bigint`; `number` is a float. */
export type Value = string | bigint | number | boolean | ConfigDate | Node[] | ConfigMap;

/** A value with its position for error messages. */
export interface Node {
  value: Value;
  /** The file as it was named, with the folder of the including file. */
  file: string;
  at: Position;
  /**
   * The raw text of the environment variable that the value came from, because names and passwords may look like
   * numbers.
   */
  text?: string;
}

/** A key with its value; `at` is the key's position. */
export interface Entry extends Node {
  key: string;
  /** Referenced as a variable somewhere: then it need not be a known option. */
  used: boolean;
}

/** The kind of a value in errors of the streaming part. */
export function streamingKind(value: Value): string {
  if (value instanceof ConfigMap) return "map";
  if (value instanceof ConfigDate) return "struct";
  if (Array.isArray(value)) return "slice";
  return scalarKind(value);
}

/** The kind of a value in errors of the NATS part. */
export function natsKind(value: Value): string {
  if (value instanceof ConfigMap) return "map[string]interface {}";
  if (value instanceof ConfigDate) return "time.Time";
  if (Array.isArray(value)) return "[]interface {}";
  return scalarKind(value);
}

function scalarKind(value: string | bigint | number | boolean): string {
  if (typeof value === "bigint") return "int64";
  if (typeof value === "number") return "float64";
  return typeof value === "boolean" ? "bool" : "string";
}

/** A value as error messages show it: `[a b]`, `map[a:1 b:2]`; secrets are hidden. */
export function shownValue(value: Value): string {
  if (value instanceof ConfigDate) return `${value.text.replace("T", " ").replace("Z", "")} +0000 UTC`;
  if (Array.isArray(value)) return `[${value.map((node) => shownValue(node.value)).join(" ")}]`;
  if (typeof value === "number") return shownFloat(value);
  if (!(value instanceof ConfigMap)) return String(value);
  const keys = [...value.entries.keys()].sort(compareBytes);
  const shown = (key: string) => isSecret(key) ? "[REDACTED]" : shownValue(value.entries.get(key)?.value ?? "");
  return `map[${keys.map((key) => `${key}:${shown(key)}`).join(" ")}]`;
}

/** Shortest digits; with an exponent of two digits below 1e-4 and from 1e6. */
function shownFloat(value: number): string {
  const [mantissa = "", exponent = "0"] = value.toExponential().split("e");
  const power = Number(exponent);
  if (power >= -4 && power < 6) return Object.is(value, -0) ? "-0" : String(value);
  return `${mantissa}e${power < 0 ? "-" : "+"}${String(Math.abs(power)).padStart(2, "0")}`;
}

/** Compares in UTF-8 byte order, which is also code point order. */
export function compareBytes(left: string, right: string): number {
  const a = [...left];
  const b = [...right];
  for (let i = 0; i < Math.min(a.length, b.length); i++) {
    const difference = (a[i]?.codePointAt(0) ?? 0) - (b[i]?.codePointAt(0) ?? 0);
    if (difference !== 0) return difference;
  }
  return a.length - b.length;
}
