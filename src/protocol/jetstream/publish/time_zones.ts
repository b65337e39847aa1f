/** UTC offsets of named time zones, from the runtime's copy of the IANA database. It is loaded on first use. */
import type { Millis } from "../../units.ts";

/** Returns what is added to a wall time to get the local time. */
export type TimeZone = (time: Millis) => Millis;

export const UTC: TimeZone = () => 0;

/** The runtime also accepts other abbreviations, with surprising meanings: its `BST` is Bangladesh. */
const IANA_ABBREVIATIONS = ["CET", "EET", "EST", "GMT", "HST", "MET", "MST", "PRC", "ROC", "ROK", "UCT", "WET"];
/** By lower-case name. Only zones that exist are added, which bounds the size. */
const zones = new Map<string, TimeZone>();

/** Returns `undefined` unless `name` is an IANA name or `Local`, the zone of this host. */
export function findTimeZone(name: string): TimeZone | undefined {
  if (name === "UTC") return UTC;
  if (!/^[A-Z][\w+/-]{1,63}$/.test(name) || (name.length === 3 && !IANA_ABBREVIATIONS.includes(name))) return undefined;
  const key = name.toLowerCase();
  const zone = zones.get(key) ?? load(name);
  if (zone !== undefined) zones.set(key, zone);
  return zone;
}

function load(name: string): TimeZone | undefined {
  try {
    const timeZone = name === "Local" ? undefined : name;
    const { format } = new Intl.DateTimeFormat("en-US", { timeZone, timeZoneName: "longOffset" });
    return (time) => {
      const [, sign, hours = 0, minutes = 0] = /GMT(?:([+-])(\d\d):(\d\d))?/.exec(format(time))!;
      return (Number(hours) * 60 + Number(minutes)) * (sign === "-" ? -60_000 : 60_000);
    };
  } catch (error) {
    if (error instanceof RangeError) return undefined;
    throw error;
  }
}

/** Formats a wall time as RFC 3339 with the zone's offset, and without trailing zeros in the fraction. */
export function formatInZone(time: Millis, zone: TimeZone): string {
  const offset = zone(time);
  const local = new Date(time + offset).toISOString().replace(/\.?0*Z$/, "");
  if (offset === 0) return `${local}Z`;
  return `${local}${offset < 0 ? "-" : "+"}${new Date(Math.abs(offset)).toISOString().slice(11, 16)}`;
}
