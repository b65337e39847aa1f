/** Timestamps in JetStream requests. */
import type { Nanos } from "../units.ts";

const RFC_3339 = /^(\d{4}-\d\d-\d\d)T((?:[01]\d|2[0-3]):\d\d:\d\d)(?:\.(\d+))?(Z|[+-]\d\d:\d\d)$/;

/**
 * Parses RFC 3339 to the nanosecond; returns `undefined` for any other text. `Date.parse` alone accepts much more, and Go
 * clients cannot decode a configuration that contains such a time.
 */
export function parseApiTime(text: string): Nanos | undefined {
  const [, day, time, fraction = "", zone] = RFC_3339.exec(text) ?? [];
  const millis = Date.parse(`${day}T${time}${zone}`);
  // Date.parse turns 30 February into a day in March.
  if (Number.isNaN(millis) || !new Date(`${day}T00:00:00Z`).toISOString().startsWith(day!)) return undefined;
  return BigInt(millis) * 1_000_000n + BigInt(fraction.slice(0, 9).padEnd(9, "0"));
}
