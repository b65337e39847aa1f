/**
 * The arithmetic of counters. A counter's message has its value as payload, `{"val":"12"}`, and the change in `Nats-Incr`.
 * `Nats-Counter-Sources` has the last value of each counter that it sums up, by stream and subject.
 */
import { parseClientJson } from "../../json/client_json.ts";
import type { ApiError } from "../api_error.ts";
import { PublishErrors } from "./publish_errors.ts";

export const INCREMENT_HEADER = "Nats-Incr:";
export const COUNTER_SOURCES_HEADER = "Nats-Counter-Sources:";
export const COUNTER_CHANGED = "the counter changed while its last message was being deleted: try again";
/** Every node keeps each counter's value in memory, and computes with it while it applies the log. */
const INTEGER = /^[+-]?\d{1,4096}$/;
const PAYLOAD_MAX = 65_536;

export interface Counter {
  /** A decimal integer. */
  readonly value: string;
  /** The value of `Nats-Counter-Sources`; empty without that header. */
  readonly sources: string;
}

/** A counter of another stream, under its subject there. */
export interface CounterSource {
  readonly stream: string;
  readonly subject: string;
}

export const ZERO_COUNTER: Counter = { value: "0", sources: "" };

const decoder = new TextDecoder();

export function isIncrement(text: string): boolean {
  return INTEGER.test(text);
}

export function counterPayload({ value }: Counter): Uint8Array {
  return new TextEncoder().encode(`{"val":"${value}"}`);
}

/** Returns the counter that a stored message holds, or `undefined` if it holds none. */
export function readCounter(payload: Uint8Array, sources = ""): Counter | undefined {
  const value = payload.length > PAYLOAD_MAX ? undefined : entriesIn(decoder.decode(payload))?.get("val");
  return typeof value === "string" && INTEGER.test(value) ? { value, sources } : undefined;
}

export function incremented({ value, sources }: Counter, increment: string): Counter | ApiError {
  const sum = INTEGER.test(increment) ? String(BigInt(value) + BigInt(increment)) : "";
  return INTEGER.test(sum) ? { value: sum, sources } : PublishErrors.incrementInvalid;
}

/**
 * Adds the change of a source's counter since its last known value. Values are used rather than increments, so the sum
 * stays right if the source drops messages before they are copied.
 */
export function withSourceValue(
  counter: Counter,
  { stream, subject }: CounterSource,
  value: string,
): { readonly counter: Counter; readonly increment: string } | ApiError {
  const streams = counter.sources === "" ? new Map<string, unknown>() : entriesIn(counter.sources);
  const subjects = entriesOf(streams?.get(stream) ?? {});
  const previous = subjects?.get(subject) ?? "0";
  if (streams === undefined || subjects === undefined || typeof previous !== "string" || !INTEGER.test(previous)) {
    return PublishErrors.counterBroken;
  }
  const increment = String(BigInt(value) - BigInt(previous));
  streams.set(stream, sorted(subjects.set(subject, String(BigInt(value)))));
  const next = incremented({ value: counter.value, sources: JSON.stringify(sorted(streams)) }, increment);
  return "err_code" in next ? next : { counter: next, increment };
}

function entriesIn(json: string): Map<string, unknown> | undefined {
  try {
    return entriesOf(parseClientJson(json, json.length));
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
}

function entriesOf(value: unknown): Map<string, unknown> | undefined {
  const isObject = typeof value === "object" && value !== null && !Array.isArray(value);
  return isObject ? new Map(Object.entries(value)) : undefined;
}

function sorted(entries: ReadonlyMap<string, unknown>): object {
  return Object.fromEntries([...entries].sort(([a], [b]) => a < b ? -1 : 1));
}
