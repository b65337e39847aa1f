/** The value of `Nats-Schedule`: `@at`, `@every` or a cron pattern, and the times at which it is due. */
import type { Millis } from "../../units.ts";
import { parseApiTime } from "../api_time.ts";
import { type Cron, nextCronTime, parseCron } from "./cron.ts";
import { findTimeZone, type TimeZone, UTC } from "./time_zones.ts";

export type SchedulePattern =
  | { readonly kind: "at"; readonly time: Millis }
  | { readonly kind: "every"; readonly interval: Millis }
  | { readonly kind: "cron"; readonly cron: Cron; readonly zone: TimeZone };

const SECOND: Millis = 1_000;
/** Go's longest duration, about 292 years. */
const INTERVAL_MAX: Millis = 2 ** 63 / 1e6;
const UNITS: ReadonlyMap<string, Millis> = new Map(
  Object.entries({ ns: 1e-6, us: 1e-3, "µs": 1e-3, "μs": 1e-3, ms: 1, s: 1e3, m: 6e4, h: 36e5 }),
);
const PREDEFINED: ReadonlyMap<string, string> = new Map([
  ["@yearly", "0 0 0 1 1 *"],
  ["@annually", "0 0 0 1 1 *"],
  ["@monthly", "0 0 0 1 * *"],
  ["@weekly", "0 0 0 * * 0"],
  ["@daily", "0 0 0 * * *"],
  ["@midnight", "0 0 0 * * *"],
  ["@hourly", "0 0 * * * *"],
]);

/** Returns `undefined` if the pattern or the zone is invalid. Only cron patterns can have a zone. */
export function parseSchedulePattern(text: string, zoneName: string | undefined): SchedulePattern | undefined {
  if (text.startsWith("@at ")) {
    const time = zoneName === undefined ? parseScheduleTime(text.slice("@at ".length)) : undefined;
    return time === undefined ? undefined : { kind: "at", time };
  }
  if (text.startsWith("@every ")) {
    const interval = zoneName === undefined ? parseInterval(text.slice("@every ".length)) : NaN;
    return interval >= SECOND && interval <= INTERVAL_MAX
      ? { kind: "every", interval: Math.round(interval) }
      : undefined;
  }
  const cron = parseCron(PREDEFINED.get(text) ?? text);
  const zone = zoneName === undefined ? UTC : findTimeZone(zoneName);
  return cron && zone && { kind: "cron", cron, zone };
}

/** Parses RFC 3339. It rounds up, so that nothing fires early. */
export function parseScheduleTime(text: string): Millis | undefined {
  const time = parseApiTime(text);
  return time === undefined ? undefined : Math.max(0, Number((time + 999_999n) / 1_000_000n));
}

/** Parses a Go duration such as `1h30m`. Returns NaN if it is malformed or negative. */
function parseInterval(text: string): Millis {
  const terms = text.replace(/^\+/, "").split(/([^\d.]+)/);
  let interval = terms.pop() === "" ? 0 : NaN;
  for (let i = 0; i < terms.length; i += 2) interval += Number(terms[i] || NaN) * (UNITS.get(terms[i + 1]!) ?? NaN);
  return interval;
}

/** Returns the first due time of a schedule that was published at `published`, if it has one. */
export function firstDueTime(pattern: SchedulePattern, published: Millis): Millis | undefined {
  // Schedules for past times fire in the order of their publishes.
  return pattern.kind === "at" ? Math.max(pattern.time, published) : timeAfter(pattern, published);
}

/**
 * Returns the next due time of a schedule that was due at `due` and fires at `now`, if it has one. The result is after
 * `now`: occurrences that were missed in between are skipped.
 */
export function nextDueTime(pattern: SchedulePattern, due: Millis, now: Millis): Millis | undefined {
  const next = timeAfter(pattern, due);
  return next === undefined || next > now ? next : timeAfter(pattern, now);
}

function timeAfter(pattern: SchedulePattern, time: Millis): Millis | undefined {
  if (pattern.kind === "at") return undefined;
  if (pattern.kind === "cron") return nextCronTime(pattern.cron, pattern.zone, time);
  return Math.round(time / SECOND) * SECOND + pattern.interval;
}
