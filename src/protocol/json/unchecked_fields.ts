/** Lenient access to unvalidated JSON: a field of the wrong type counts as absent. Keys match in any letter case. */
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
    const value = this.#of(name);
    return typeof value === "string" ? value : "";
  }

  number(name: string): number {
    const value = this.#of(name);
    return typeof value === "number" && Number.isFinite(value) ? value : 0;
  }

  isSet(name: string): boolean {
    return this.#of(name) === true;
  }

  has(name: string): boolean {
    return this.#of(name) !== undefined && this.#of(name) !== null;
  }

  fields(name: string): Fields {
    return new Fields(this.#of(name));
  }

  list(name: string): readonly unknown[] {
    const value = this.#of(name);
    return Array.isArray(value) ? value : [];
  }

  /** A list of strings. Version 1 of NATS JWTs has some lists as one comma-separated string. */
  texts(name: string): string[] {
    const value = this.#of(name);
    if (typeof value === "string") return value.split(",").map((text) => text.trim()).filter((text) => text !== "");
    return this.list(name).filter((each) => typeof each === "string");
  }

  entries(name: string): [string, unknown][] {
    const value = this.#of(name);
    return isObject(value) ? Object.entries(value) : [];
  }

  #of(name: string): unknown {
    return Object.hasOwn(this.#fields, name) ? this.#fields[name] : this.#otherSpellings?.get(name);
  }
}
