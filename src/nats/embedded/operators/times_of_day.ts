/** The times of day at which a user may be connected. */
import { Fields } from "../../../protocol/json/unchecked_fields.ts";
import type { Nanos } from "../../../protocol/units.ts";

const DAY = 86_400;

/**
 * Returns how many seconds a user may stay connected: 0 outside the allowed times, `Infinity` without a restriction.
 */
export function secondsLeft(rights: Fields, wall: Nanos): number {
  const times = rights.list("times");
  if (times.length === 0) return Infinity;
  const now = timeOfDay(wall, rights.text("times_location"));
  const left = times.map((each) => {
    const [start, end] = [secondsOf(new Fields(each).text("start")), secondsOf(new Fields(each).text("end"))];
    // A range that ends before it starts spans midnight.
    const length = (end - start + DAY) % DAY;
    const since = (now - start + DAY) % DAY;
    return since < length ? length - since : 0;
  });
  return Math.max(...left);
}

function secondsOf(text: string): number {
  const [hours = NaN, minutes = NaN, seconds = NaN] = text.split(":").map(Number);
  return hours * 3_600 + minutes * 60 + seconds;
}

/** Returns the seconds since midnight in a time zone, or NaN if the zone is unknown. */
function timeOfDay(wall: Nanos, place: string): number {
  try {
    const format = new Intl.DateTimeFormat("en-GB", {
      ...{ hour: "2-digit", minute: "2-digit", second: "2-digit", hourCycle: "h23" } as const,
      ...(place === "" || place === "Local" ? {} : { timeZone: place }),
    });
    return secondsOf(format.format(new Date(Number(wall / 1_000_000n))));
  } catch {
    return NaN;
  }
}

export function isTimeOfDay(text: string): boolean {
  return /^([01]?\d|2[0-3]):[0-5]\d:[0-5]\d$/.test(text);
}

export function isTimeZone(name: string): boolean {
  return !Number.isNaN(timeOfDay(0n, name));
}
