/** Lenient access to unvalidated JSON: a field of the wrong type counts as absent. Keys match in any letter case. */
import { parseClientJson } from "./client_json.ts";
import { isObject, otherSpellings } from "./go_json.ts";

export { isObject };

export class Fields {
  readonly #fields: Readonly<Record<string, unknown>>;
  readonly #otherSpellings: ReadonlyMap<string, unknown> | undefined;

  constructor(value: unknown) {
    this.#fields = isObject(value) ? value : {};
    this.#otherSpellings = otherSpellings(this.#fields);
  }

  text(name: string): string {
    const value = this.value(name);
    return typeof value === "string" ? value : "";
  }

  number(name: string): number {
    const value = this.value(name);
    return typeof value === "number" && Number.isFinite(value) ? value : 0;
  }

  isSet(name: string): boolean {
    return this.value(name) === true;
  }

  has(name: string): boolean {
    return this.value(name) !== undefined && this.value(name) !== null;
  }

  fields(name: string): Fields {
    return new Fields(this.value(name));
  }

  list(name: string): readonly unknown[] {
    const value = this.value(name);
    return Array.isArray(value) ? value : [];
  }

  /** A list of strings. Version 1 of NATS JWTs has some lists as one comma-separated string. */
  texts(name: string): string[] {
    const value = this.value(name);
    if (typeof value === "string") return value.split(",").map((text) => text.trim()).filter((text) => text !== "");
    return this.textList(name);
  }

  /** The strings of a list. */
  textList(name: string): string[] {
    return this.list(name).filter((each) => typeof each === "string");
  }

  entries(name: string): [string, unknown][] {
    const value = this.value(name);
    return isObject(value) ? Object.entries(value) : [];
  }

  /** A value of any type. */
  value(name: string): unknown {
    return Object.hasOwn(this.#fields, name) ? this.#fields[name] : this.#otherSpellings?.get(name);
  }
}

const decoder = new TextDecoder();

/** Returns `undefined` unless `json` is an object within the limits of {@link parseClientJson}. */
export function readFields(json: string | Uint8Array): Fields | undefined {
  try {
    const value = parseClientJson(typeof json === "string" ? json : decoder.decode(json));
    return isObject(value) ? new Fields(value) : undefined;
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
}
