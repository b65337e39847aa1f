/**
 * Replaces `node:assert/strict` through the import map of deno.json, to keep failure messages short. The original
 * prints large values in full, and runs out of memory when it diffs two long lists.
 */
import { AssertionError, strict } from "node:assert";
import { inspect, isDeepStrictEqual } from "node:util";

/** Values with up to this many characters and items are printed in full. */
const SMALL = 4_000;
/** Characters of context shown from a long text. */
const AROUND = 200;

/** Returns a short text in full, otherwise the part around `at` and the total length. */
export function excerpt(text: string, at = text.length): string {
  return cut(text, at, JSON.stringify);
}

function cut(text: string, at: number, shown: (piece: string) => string): string {
  if (text.length <= 2 * AROUND) return shown(text);
  const [from, to] = [Math.max(0, at - AROUND), Math.min(text.length, at + AROUND)];
  const piece = shown(text.slice(from, to));
  return `${from > 0 ? "…" : ""}${piece}${to < text.length ? "…" : ""} (${text.length} characters)`;
}

/** Describes the first place where two unequal values differ, and both values there. */
export function firstDifference(actual: unknown, expected: unknown, path = "the value"): string {
  if (typeof actual === "string" && typeof expected === "string") {
    let at = 0;
    while (at < actual.length && actual[at] === expected[at]) at++;
    return `${path} differs from character ${at}:\n  ${excerpt(actual, at)}\ninstead of\n  ${excerpt(expected, at)}`;
  }
  if (isContainer(actual) && isContainer(expected) && isList(actual) === isList(expected)) {
    for (const key of new Set([...Object.keys(actual), ...Object.keys(expected)])) {
      const [here, there] = [actual[key], expected[key]];
      const inside = `${path}[${isList(actual) ? key : JSON.stringify(key)}]`;
      if (!(key in actual)) return `${inside} is missing: ${brief(there)}`;
      if (!(key in expected)) return `${inside} is too much: ${brief(here)}`;
      if (!isDeepStrictEqual(here, there)) return firstDifference(here, there, inside);
    }
  }
  return `${path} is\n  ${brief(actual)}\ninstead of\n  ${brief(expected)}`;
}

function isList(value: unknown): boolean {
  return Array.isArray(value) || ArrayBuffer.isView(value);
}

function isContainer(value: unknown): value is Record<string, unknown> {
  return isList(value) ||
    (typeof value === "object" && value !== null && Object.getPrototypeOf(value) === Object.prototype);
}

function brief(value: unknown): string {
  const text = inspect(value, { depth: 2, maxArrayLength: 10, maxStringLength: AROUND, breakLength: Infinity });
  return cut(text, 0, (piece) => piece);
}

/** Returns `room` minus the size of `value`; negative if the value is larger. */
function roomAfter(value: unknown, room: number): number {
  if (typeof value === "string") return room - value.length;
  if (typeof value !== "object" || value === null) return room - 1;
  if (ArrayBuffer.isView(value)) return room - value.byteLength;
  const items = value instanceof Map || value instanceof Set ? [...value] : Object.values(value);
  let left = room - items.length;
  for (const item of items) {
    if (left < 0) break;
    left = roomAfter(item, left);
  }
  return left;
}

function isSmall(...values: unknown[]): boolean {
  return values.reduce<number>((room, value) => room < 0 ? room : roomAfter(value, room), SMALL) >= 0;
}

type Message = string | Error | undefined;

/** A test's failure message may itself contain a large value. */
function shortened(message: Message): Message {
  return typeof message === "string" && message.length > SMALL ? excerpt(message, 0) : message;
}

/** Fails with the test's message, followed by the first difference. */
function part(actual: unknown, expected: unknown, message: Message, caller: (...args: never[]) => void): never {
  if (message instanceof Error) throw message;
  const text = firstDifference(actual, expected);
  throw new AssertionError({
    message: message === undefined ? text : `${shortened(message)}: ${text}`,
    stackStartFn: caller as () => void,
  });
}

function ok(value: unknown, message?: string | Error): asserts value {
  if (!value) strict.ok(value, shortened(message));
}

function equal<T>(actual: unknown, expected: T, message?: string | Error): asserts actual is T {
  if (Object.is(actual, expected)) return;
  if (!isSmall(actual, expected)) part(actual, expected, message, equal);
  strict.equal(actual, expected, shortened(message));
}

function deepEqual<T>(actual: unknown, expected: T, message?: string | Error): asserts actual is T {
  if (isDeepStrictEqual(actual, expected)) return;
  if (!isSmall(actual, expected)) part(actual, expected, message, deepEqual);
  strict.deepEqual(actual, expected, shortened(message));
}

function match(text: string, pattern: RegExp, message?: string | Error): void {
  if (isSmall(text)) strict.match(text, pattern, shortened(message));
  else if (!pattern.test(text)) strict.fail(message ?? `${pattern} does not match ${excerpt(text)}`);
}

function doesNotMatch(text: string, pattern: RegExp, message?: string | Error): void {
  if (isSmall(text)) strict.doesNotMatch(text, pattern, shortened(message));
  else if (pattern.test(text)) strict.fail(message ?? `${pattern} matches ${excerpt(text, text.search(pattern))}`);
}

const own = { ok, equal, strictEqual: equal, deepEqual, deepStrictEqual: deepEqual, match, doesNotMatch };
const assert: typeof strict = Object.assign(
  ((value: unknown, message?: string | Error) => ok(value, message)) as typeof strict,
  strict,
  own,
);
export default assert;
