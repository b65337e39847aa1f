/** Typed access to the fields of a JSON object from a client. Each field is read once; the rest are unknown fields. */
import { foldKey, isObject, otherSpellings, parseGoJson } from "../json/go_json.ts";
import { parseApiTime } from "./api_time.ts";

/** A field has the wrong type or is out of range. The message is the field's name. */
export class WrongField extends Error {
  override readonly name = "WrongField";
}

/** The message of a WrongField for a value that should have been an object. */
export const NOT_AN_OBJECT = "not an object";

/** The largest double below 2^63. Go clients send 2^63 - 1 for "forever", and could not decode it rounded up. */
const INT64_MAX = 2 ** 63 - 1024;

export class JsonFields {
  readonly #fields: Readonly<Record<string, unknown>>;
  readonly #otherSpellings: ReadonlyMap<string, unknown> | undefined;
  /** The names of the present fields that have been read. */
  readonly #read: string[] = [];

  /** Throws WrongField for anything but an object. A null field counts as absent, and keys match in any letter case. */
  constructor(value: unknown) {
    if (!isObject(value)) throw new WrongField(NOT_AN_OBJECT);
    this.#fields = value;
    this.#otherSpellings = otherSpellings(value);
  }

  text(name: string): string | undefined {
    return this.#take(name, isText);
  }

  /** A signed 64-bit integer. */
  whole(name: string): number | undefined {
    const value = this.#take(name, isInt64);
    return value === undefined ? undefined : clampToInt64(value);
  }

  /** An unsigned 64-bit integer. No stream reaches 2^53, so larger values become the largest safe integer. */
  sequence(name: string): number | undefined {
    const value = this.#take(name, isUint64);
    return value === undefined ? undefined : Math.min(value, Number.MAX_SAFE_INTEGER);
  }

  /** A timestamp in RFC 3339, as the client wrote it. An empty string counts as absent. */
  time(name: string): string | undefined {
    const text = this.text(name) || undefined;
    if (text !== undefined && parseApiTime(text) === undefined) throw new WrongField(name);
    return text;
  }

  /** One of `choices`; the first is the default. */
  choice<T extends string>(name: string, choices: readonly [T, ...T[]]): T {
    return this.#take(name, (value): value is T => choices.includes(value as T)) ?? choices[0];
  }

  flag(name: string): boolean {
    return this.#take(name, (value) => typeof value === "boolean") ?? false;
  }

  texts(name: string): string[] | undefined {
    return this.#take(name, (value) => isListOf(value, isText))?.map((each) => each ?? "");
  }

  wholes(name: string): number[] | undefined {
    return this.#take(name, (value) => isListOf(value, isInt64))?.map((each) => clampToInt64(each ?? 0));
  }

  /** A value of any type. */
  value(name: string): unknown {
    return this.#take(name, (_value): _value is unknown => true);
  }

  /** The first field that has not been read and has no default value. */
  get unknown(): string | undefined {
    return Object.keys(this.#fields).find((key) => !this.#read.includes(foldKey(key)) && !isDefault(this.#fields[key]));
  }

  #take<T>(name: string, isValid: (value: unknown) => value is T): T | undefined {
    const value = Object.hasOwn(this.#fields, name) ? this.#fields[name] : this.#otherSpellings?.get(name);
    if (value === undefined || this.#read.includes(name)) return undefined;
    this.#read.push(name);
    if (value === null) return undefined;
    if (!isValid(value)) throw new WrongField(name);
    return value;
  }
}

/** Parses the body of a request. An empty body and `null` have no fields. Throws SyntaxError. */
export function parseRequest(text: string): unknown {
  return (text === "" ? null : parseGoJson(text)) ?? {};
}

function isText(value: unknown): value is string {
  return typeof value === "string";
}

function isInt64(value: unknown): value is number {
  return Number.isInteger(value) && Math.abs(value as number) <= 2 ** 63;
}

function isUint64(value: unknown): value is number {
  return Number.isInteger(value) && (value as number) >= 0 && (value as number) <= 2 ** 64;
}

/** Returns the nearest number that a client can decode as a 64-bit integer. */
export function clampToInt64(value: number): number {
  return Math.max(-INT64_MAX, Math.min(value, INT64_MAX));
}

/** Go decodes `null` in a list as the zero value. */
function isListOf<T>(value: unknown, isValid: (each: unknown) => each is T): value is (T | null)[] {
  return Array.isArray(value) && value.every((each) => each === null || isValid(each));
}

/** Clients written for newer servers send the default values of options that their users never set. */
function isDefault(value: unknown): boolean {
  if (value === null) return true;
  if (typeof value === "object") return Object.values(value).every(isDefault);
  return value === false || value === 0 || value === "" || value === "none";
}
