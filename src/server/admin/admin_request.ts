/** Parses and validates the fields of an admin command. */
import type { Inbound } from "../../ports/message_bus.ts";
import { parseClientJson } from "../../protocol/json/client_json.ts";
import { isAccountChannel } from "../../protocol/jetstream/account_channels.ts";
import type { PageRequest } from "../../protocol/admin_pages.ts";

/** The request is malformed. The message is shown to the operator. */
export class BadAdminRequest extends Error {
  override readonly name = "BadAdminRequest";
}

const LINE_END = 0x0a;
/** The maximum number of sequences that a list of runs may expand to. */
const RUNS_MAX = 10_000_000;

export class AdminRequest {
  /** Whether it was sent in the system account. */
  isSystem = false;
  readonly #values: Readonly<Record<string, unknown>>;
  /** The binary data after the JSON object. */
  readonly bytes: Uint8Array;

  constructor(values: Readonly<Record<string, unknown>>, bytes: Uint8Array = new Uint8Array(0)) {
    this.#values = values;
    this.bytes = bytes;
  }

  /** Parses a request's payload. An empty payload has no fields. Throws BadAdminRequest. */
  static of({ buffer, payloadStart, payloadEnd }: Inbound): AdminRequest {
    if (payloadStart === payloadEnd) return new AdminRequest({});
    const payload = buffer.subarray(payloadStart, payloadEnd);
    const end = payload.indexOf(LINE_END);
    const first = end < 0 ? undefined : objectIn(payload.subarray(0, end));
    if (first !== undefined) return new AdminRequest(first, payload.subarray(end + 1));
    // JSON that was typed by hand may span several lines.
    const values = objectIn(payload);
    if (values === undefined) throw new BadAdminRequest('the request is no JSON object, e.g. {"channel": "orders"}');
    return new AdminRequest(values);
  }

  /** Whether the caller may see and change this channel. */
  mayAccess(channel: string): boolean {
    return this.isSystem || !isAccountChannel(channel);
  }

  get page(): PageRequest {
    return { paged: this.flag("paged"), after: this.has("after") ? this.text("after") : undefined };
  }

  has(name: string): boolean {
    return this.#values[name] !== undefined;
  }

  text(name: string): string {
    const value = this.#values[name];
    if (typeof value !== "string" || value === "") throw new BadAdminRequest(`"${name}" is missing, or no text`);
    return value;
  }

  /** Parses a string field that holds JSON. */
  json(name: string): unknown {
    const text = this.text(name);
    try {
      return parseClientJson(text, text.length);
    } catch (error) {
      if (!(error instanceof SyntaxError)) throw error;
      throw new BadAdminRequest(`"${name}" is not valid JSON: ${error.message}`);
    }
  }

  /** Empty if the field is absent. */
  texts(name: string): readonly string[] {
    const value = this.#values[name] ?? [];
    if (Array.isArray(value) && value.every((each) => typeof each === "string")) return value;
    throw new BadAdminRequest(`"${name}" is no list of texts`);
  }

  flag(name: string): boolean {
    const value = this.#values[name] ?? false;
    if (typeof value !== "boolean") throw new BadAdminRequest(`"${name}" is neither true nor false`);
    return value;
  }

  /** Returns an integer of at least `least`. */
  whole(name: string, least = 0): number {
    const value = this.#values[name];
    if (typeof value === "number" && Number.isSafeInteger(value) && value >= least) return value;
    throw new BadAdminRequest(`"${name}" is missing, or no whole number from ${least} on`);
  }

  /** Returns a non-empty list of positive integers. */
  numbers(name: string): readonly number[] {
    const value = this.#values[name];
    const isList = Array.isArray(value) && value.length > 0 &&
      value.every((each) => Number.isSafeInteger(each) && each > 0);
    if (!isList) throw new BadAdminRequest(`"${name}" is missing, or no list of whole numbers`);
    return value;
  }

  /** Expands a list of ascending runs, each given by its first and last number, into positive integers. */
  runs(name: string): readonly number[] {
    const ends = this.#values[name];
    const fault = new BadAdminRequest(`"${name}" is missing, or no list of the ends of ascending runs`);
    if (!Array.isArray(ends) || ends.length % 2 !== 0) throw fault;
    const numbers: number[] = [];
    for (let i = 0; i < ends.length; i += 2) {
      const [first, last] = [ends[i], ends[i + 1]];
      const isRun = Number.isSafeInteger(first) && Number.isSafeInteger(last) && first <= last;
      if (!isRun || first <= (numbers.at(-1) ?? 0) || numbers.length + last - first >= RUNS_MAX) throw fault;
      for (let number = first; number <= last; number++) numbers.push(number);
    }
    return numbers;
  }

  wholeIfAny(name: string): number | undefined {
    return this.has(name) ? this.whole(name) : undefined;
  }
}

/** Only the depth is limited: the pending list of a durable may be as long as `max_payload` allows. */
function objectIn(payload: Uint8Array): Readonly<Record<string, unknown>> | undefined {
  try {
    const values: unknown = parseClientJson(new TextDecoder().decode(payload), payload.length);
    const isObject = typeof values === "object" && values !== null && !Array.isArray(values);
    return isObject ? values as Record<string, unknown> : undefined;
  } catch {
    return undefined;
  }
}
