/**
 * Cron patterns with six fields, in nats-server's dialect. A pattern matches every instant whose local time matches: a
 * time that a change of offset skips does not occur, and one that it repeats occurs twice. Cron libraries move such
 * times instead, and accept another grammar.
 */
import type { Millis } from "../../units.ts";
import type { TimeZone } from "./time_zones.ts";

interface Field {
  /** 1 at each value that matches. */
  readonly values: Uint8Array;
  /** The field contains `*` or `?` without a step. */
  readonly isUnrestricted: boolean;
}

export type Cron = readonly [second: Field, minute: Field, hour: Field, day: Field, month: Field, weekday: Field];

interface Range {
  readonly min: number;
  readonly max: number;
  /** The names of the values from `min` on. */
  readonly names?: readonly string[];
}

const RANGES: readonly Range[] = [
  { min: 0, max: 59 },
  { min: 0, max: 59 },
  { min: 0, max: 23 },
  { min: 1, max: 31 },
  { min: 1, max: 12, names: ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"] },
  { min: 0, max: 6, names: ["sun", "mon", "tue", "wed", "thu", "fri", "sat"] },
];

const SECOND: Millis = 1_000;
const DAY: Millis = 86_400_000;
/** Covers the longest distance between two leap days. */
const HORIZON: Millis = 9 * 366 * DAY;

/** Returns `undefined` if the pattern is invalid. */
export function parseCron(pattern: string): Cron | undefined {
  const texts = pattern.trim().split(/\s+/);
  if (texts.length !== RANGES.length) return undefined;
  const fields = texts.map((text, i) => parseField(text, RANGES[i]!));
  return fields.includes(undefined) ? undefined : fields as unknown as Cron;
}

function parseField(text: string, range: Range): Field | undefined {
  const values = new Uint8Array(range.max + 1);
  let isUnrestricted = false;
  for (const item of text.toLowerCase().split(",")) {
    if (item === "") continue;
    const [, all, low, high, step] = /^(?:([*?])(?:-[^/]*)?|(\+?\w+)(?:-(\+?\w+))?)(?:\/(\+?\d+))?$/.exec(item) ?? [];
    const first = all === undefined ? parseValue(low, range) : range.min;
    const isOpen = all !== undefined || (high === undefined && step !== undefined);
    const last = isOpen ? range.max : parseValue(high ?? low, range);
    const distance = Number(step ?? 1);
    if (!(range.min <= first && first <= last && last <= range.max && distance > 0)) return undefined;
    for (let value = first; value <= last; value += distance) values[value] = 1;
    isUnrestricted ||= all !== undefined && distance === 1;
  }
  return values.includes(1) ? { values, isUnrestricted } : undefined;
}

/** Returns NaN if the text is neither a number nor a name. */
function parseValue(text: string | undefined, { min, names = [] }: Range): number {
  if (text === undefined) return NaN;
  if (names.includes(text)) return min + names.indexOf(text);
  return /^\+?\d+$/.test(text) ? Number(text) : NaN;
}

/** Returns the first matching wall time after `after`, or `undefined` if there is none, as for 30 February. */
export function nextCronTime(cron: Cron, zone: TimeZone, after: Millis): Millis | undefined {
  // Invariant: no instant between `after` and `time` matches. Offsets change at most once a day, by at most a day.
  for (let time = Math.floor(after / SECOND) * SECOND + SECOND;;) {
    const offset = zone(time);
    const local = firstMatch(cron, time + offset, after + HORIZON);
    if (local === undefined) return undefined;
    const candidate = local - offset;
    const end = Math.min(candidate, time + DAY);
    if (zone(end) !== offset) time = firstChange(zone, time, end);
    else if (end === candidate) return candidate;
    else time = Math.max(end, candidate - DAY);
  }
}

/** Returns the first second up to `to` whose offset differs from that of `from`. */
function firstChange(zone: TimeZone, from: Millis, to: Millis): Millis {
  const offset = zone(from);
  while (to - from > SECOND) {
    const middle = from + Math.floor((to - from) / SECOND / 2) * SECOND;
    if (zone(middle) === offset) from = middle;
    else to = middle;
  }
  return to;
}

/** Returns the first matching local time from `from` on. */
function firstMatch(cron: Cron, from: Millis, limit: Millis): Millis | undefined {
  for (let midnight = from - from % DAY; midnight < limit; midnight += DAY) {
    if (!matchesDay(cron, new Date(midnight))) continue;
    const second = firstSecondOfDay(cron, Math.max(0, from - midnight) / SECOND);
    if (second !== undefined) return midnight + second * SECOND;
  }
  return undefined;
}

/** If both day fields are restricted, either may match. */
function matchesDay([, , , day, month, weekday]: Cron, date: Date): boolean {
  if (month.values[date.getUTCMonth() + 1] === 0) return false;
  const matches = day.values[date.getUTCDate()]! + weekday.values[date.getUTCDay()]!;
  return matches >= (day.isUnrestricted || weekday.isUnrestricted ? 2 : 1);
}

function firstSecondOfDay([second, minute, hour]: Cron, from: number): number | undefined {
  for (let at = from; at < DAY / SECOND;) {
    if (hour.values[Math.floor(at / 3_600)] === 0) at += 3_600 - at % 3_600;
    else if (minute.values[Math.floor(at / 60) % 60] === 0) at += 60 - at % 60;
    else if (second.values[at % 60] === 0) at++;
    else return at;
  }
  return undefined;
}
