/** Parses a per-message TTL: a number of seconds, a duration such as `1h30m`, or `never`. */
import type { Millis } from "../../units.ts";

const UNITS: ReadonlyMap<string, Millis> = new Map([["h", 3_600_000], ["m", 60_000], ["s", 1_000], ["ms", 1]]);
const SHORTEST: Millis = 1_000;

/** Returns `undefined` if the text is not a valid TTL. */
export function readTtl(text: string): Millis | undefined {
  if (text === "never") return Infinity;
  let ttl = 0;
  if (/^\d+$/.test(text)) ttl = Number(text) * 1_000;
  else {
    if (!/^(\d+(\.\d+)?(h|ms|m|s))+$/.test(text)) return undefined;
    for (const [, number, , unit] of text.matchAll(/(\d+(\.\d+)?)(h|ms|m|s)/g)) {
      ttl += Number(number) * UNITS.get(unit!)!;
    }
  }
  return ttl < SHORTEST ? undefined : ttl;
}
