/**
 * Reads a request as Go's `encoding/json` reads it into a struct, because clients are tested only against that decoder. A
 * key matches in any letter case, and a repeated key is applied on top of the earlier one.
 */
import { parseClientJson } from "./client_json.ts";

type Json = Readonly<Record<string, unknown>>;

/** The field that is a map in Go, so its keys are data. */
const MAP = "metadata";
/** `null` clears a pointer, a slice or a map, and leaves any other field as it is. These two lists are the exceptions. */
const STRUCT_VALUES: readonly string[] = ["config", "consumer_limits", "state"];
const TIME_POINTERS: readonly string[] = ["opt_start_time", "start_time", "up_to_time"];
/** This time is a pointer in a consumer's configuration, and a value in a pause request. */
const PAUSE = "pause_until";

const [QUOTE, COLON, BACKSLASH] = [0x22, 0x3a, 0x5c];
const FOLDABLE = /[A-Z\u017f\u212a]/;
const SURROGATE_ESCAPE = /\\ud[89a-f]/i;

/**
 * Returns a value whose objects have one key per field, as the client first spelled it. Throws SyntaxError, also beyond
 * the limits of `parseClientJson`.
 */
export function parseGoJson(text: string): unknown {
  const value = parseClientJson(text);
  const ends = keyEnds(text);
  if (ends.length === countFoldedKeys(value) && !SURROGATE_ESCAPE.test(text)) return value;
  // JSON.parse keeps only the last of equal keys, so every key gets a number.
  const numbered = ends.map((end, i) => `${text.slice(ends[i - 1] ?? 0, end)} ${i}`).join("");
  return merged([JSON.parse(numbered + text.slice(ends.at(-1) ?? 0))], "");
}

/** Returns the name of the field that a key matches. Unicode folds the long s and the Kelvin sign to ASCII letters. */
export function foldKey(key: string): string {
  return FOLDABLE.test(key) ? key.toLowerCase().replaceAll("\u017f", "s") : key;
}

/** Returns the values of the keys that are not spelled as their field, by field; `undefined` if there are none. */
export function otherSpellings(object: Json): ReadonlyMap<string, unknown> | undefined {
  let values: Map<string, unknown> | undefined;
  for (const key in object) if (FOLDABLE.test(key)) (values ??= new Map()).set(foldKey(key), object[key]);
  return values;
}

/** Returns the position of the closing quote of every key in valid JSON. */
function keyEnds(text: string): number[] {
  const ends: number[] = [];
  let end = 0;
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i);
    if (code === COLON) ends.push(end);
    if (code !== QUOTE) continue;
    for (i++; text.charCodeAt(i) !== QUOTE; i++) if (text.charCodeAt(i) === BACKSLASH) i++;
    end = i;
  }
  return ends;
}

function countFoldedKeys(value: unknown): number {
  if (typeof value !== "object" || value === null) return 0;
  let count = 0;
  if (Array.isArray(value)) { for (const each of value) count += countFoldedKeys(each); }
  else for (const key in value) count += (FOLDABLE.test(key) ? 0 : 1) + countFoldedKeys((value as Json)[key]);
  return count;
}

/** Returns what a field holds after all its occurrences, whose keys are numbered. */
function merged(occurrences: readonly unknown[], field: string, parent = ""): unknown {
  let kept: unknown[] = [];
  for (const value of occurrences) {
    const [first] = kept;
    if (value === null && !isClearable(first, field, parent)) continue;
    if (isObject(value) && isObject(first)) kept.push(value);
    else kept = [value];
  }
  const [value = null] = kept;
  if (typeof value === "string") return value.toWellFormed();
  if (Array.isArray(value)) return value.map((each) => merged([each], ""));
  return isObject(value) ? mergedObjects(kept.filter(isObject), field) : value;
}

function mergedObjects(objects: readonly Json[], parent: string): Json {
  const entries = objects.flatMap((object) => Object.entries(object))
    .map(([numbered, value]) => ({ key: numbered.slice(0, numbered.lastIndexOf(" ")).toWellFormed(), value }));
  if (parent === MAP) return Object.fromEntries(entries.map(({ key, value }) => [key, merged([value], "")]));
  const fields = Map.groupBy(entries, ({ key }) => foldKey(key));
  return Object.fromEntries(
    Array.from(fields, ([field, all]) => [all[0]?.key ?? field, merged(all.map(({ value }) => value), field, parent)]),
  );
}

function isClearable(value: unknown, field: string, parent: string): boolean {
  if (typeof value === "object") return !STRUCT_VALUES.includes(field);
  return field === PAUSE ? parent === "config" : TIME_POINTERS.includes(field);
}

export function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
