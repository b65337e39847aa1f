/** Monitoring responses in the Go server's format, for both the streaming and the NATS server. */
import type { Nanos } from "../units.ts";

/** A complete HTTP response. */
export interface Page {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
  /** A long body once more, in parts. Reading any character of a concatenated string would copy all of it. */
  readonly parts?: readonly string[];
}

/** Returns JSON with Go's escapes, indented by `indent`. With a `callback`, the response is JSONP. */
export function jsonPage(value: unknown, callback: string | null, indent = "  ", status = 200): Page {
  return pageOfJson(escaped(JSON.stringify(value, undefined, indent)), callback, status);
}

/** As {@link jsonPage}, for a value that is serialized already. */
export function pageOfJson(body: string, callback: string | null, status = 200): Page {
  if (callback !== null && callback !== "") {
    return { status, headers: { "Content-Type": "application/javascript" }, body: `${callback}(${body})` };
  }
  return {
    status,
    headers: { "Content-Type": "application/json", "Access-Control-Allow-Origin": "*" },
    body,
  };
}

/** A JSON array whose elements are built only when they are serialized, so that a long list is never whole in memory. */
export class LazyList<Item> {
  constructor(readonly items: readonly Item[], readonly convert: (item: Item) => unknown) {}

  toJSON(): unknown[] {
    return this.items.map((item) => this.convert(item));
  }
}

/**
 * Yields the body of `jsonPage(value, null)` in pieces, so that the caller can pause between them. The values under the
 * keys `lists` are serialized element by element: arrays, or objects of arrays. An element's `toJSON` is called only then.
 * Lists are found in `given`, and in the fields of any object that has one. `margin` begins each line after the first.
 */
export function* jsonPieces(given: unknown, lists: ReadonlySet<string>, margin = "\n"): Generator<string> {
  const value = given instanceof Object && "toJSON" in given && typeof given.toJSON === "function"
    ? given.toJSON() as unknown
    : given;
  const isList = (key: string) => lists.has(key);
  if (value instanceof Object && Object.keys(value).some(isList)) yield* fieldPieces(value, isList, lists, margin);
  else yield indented(value, margin);
}

function* fieldPieces(
  value: object,
  isList: (key: string) => boolean,
  lists: ReadonlySet<string>,
  margin: string,
): Generator<string> {
  const fields = Object.entries(value).filter(([, field]) => field !== undefined);
  const inner = `${margin}  `;
  for (const [i, [key, field]] of fields.entries()) {
    yield `${i === 0 ? "{" : ","}${inner}${indented(key, "")}: `;
    if (!isList(key) || !(field instanceof Object)) yield* jsonPieces(field, lists, inner);
    else if (field instanceof LazyList) yield* elementPieces(field, lists, inner);
    else if (Array.isArray(field)) yield* elementPieces(new LazyList(field, (element) => element), lists, inner);
    else yield* fieldPieces(field, () => true, lists, inner);
  }
  yield fields.length === 0 ? "{}" : `${margin}}`;
}

function* elementPieces<Item>(list: LazyList<Item>, lists: ReadonlySet<string>, margin: string): Generator<string> {
  const inner = `${margin}  `;
  for (const [i, item] of list.items.entries()) {
    yield `${i === 0 ? "[" : ","}${inner}`;
    yield* jsonPieces(list.convert(item), lists, inner);
  }
  yield list.items.length === 0 ? "[]" : `${margin}]`;
}

/** JSON strings contain no line breaks, so each one is part of the layout. */
function indented(value: unknown, margin: string): string {
  return escaped(JSON.stringify(value, undefined, "  ")).replaceAll("\n", margin);
}

const ESCAPES = new Map<string, string>([
  ["<", "\\u003c"],
  [">", "\\u003e"],
  ["&", "\\u0026"],
  ["\u2028", "\\u2028"],
  ["\u2029", "\\u2029"],
]);

function escaped(json: string): string {
  return json.replace(/[<>&\u2028\u2029]/g, (character) => ESCAPES.get(character)!);
}

/** `1y2d3h4m5s` without leading zero parts; a year is 365 days. */
export function uptimeText(span: Nanos): string {
  let rest = span > 0n ? span / 1_000_000_000n : 0n;
  const parts: [bigint, string][] = [];
  for (const [unit, name] of [[31_536_000n, "y"], [86_400n, "d"], [3_600n, "h"], [60n, "m"], [1n, "s"]] as const) {
    parts.push([rest / unit, name]);
    rest %= unit;
  }
  const first = parts.findIndex(([count]) => count > 0n);
  return parts.slice(first < 0 ? 4 : first).map(([count, name]) => `${count}${name}`).join("");
}
