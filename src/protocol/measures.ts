/** Durations, times and sizes as the Go server prints them. */
import type { Nanos } from "./units.ts";

/** A duration as Go prints it: `1h0m0s`, `-1.5s`, `15ms`. */
export function goDuration(nanos: Nanos): string {
  if (nanos === 0n) return "0s";
  const sign = nanos < 0n ? "-" : "";
  const value = nanos < 0n ? -nanos : nanos;
  if (value < 1_000n) return `${sign}${value}ns`;
  if (value < 1_000_000n) return `${sign}${decimal(value, 1_000n)}µs`;
  if (value < 1_000_000_000n) return `${sign}${decimal(value, 1_000_000n)}ms`;
  const minutes = value / 60_000_000_000n;
  const seconds = `${decimal(value % 60_000_000_000n, 1_000_000_000n)}s`;
  if (minutes === 0n) return sign + seconds;
  return minutes < 60n ? `${sign}${minutes}m${seconds}` : `${sign}${minutes / 60n}h${minutes % 60n}m${seconds}`;
}

function decimal(value: bigint, unit: bigint): string {
  const fraction = (value % unit).toString().padStart(unit.toString().length - 1, "0").replace(/0+$/, "");
  return fraction === "" ? `${value / unit}` : `${value / unit}.${fraction}`;
}

/** A time as Go prints it: `2026-12-18 18:03:13.357920797 +0000 UTC`. */
export function goTime(unix: Nanos): string {
  const second = 1_000_000_000n;
  const nanos = ((unix % second) + second) % second;
  const [day, time] = new Date(Number((unix - nanos) / 1_000_000n)).toISOString().slice(0, 19).split("T");
  const fraction = nanos === 0n ? "" : `.${nanos.toString().padStart(9, "0").replace(/0+$/, "")}`;
  return `${day} ${time}${fraction} +0000 UTC`;
}

/** A size as the Go server prints it: `512 B`, `1.50 KB`. */
export function formatBytes(size: number): string {
  if (size < 1024) return `${size} B`;
  let value = size;
  let unit = -1;
  while (value >= 1024 && unit < 5) {
    value /= 1024;
    unit++;
  }
  return `${value.toFixed(2)} ${"KMGTPE"[unit]}B`;
}
