/**
 * The Prometheus text exposition format.
 * `prom-client` is not used: it keeps a registry of metrics, and the server only formats values that it has.
 */
import type { Histogram } from "./histogram.ts";

/** `untyped` is for established names that contradict their type: a counter without `_total`, or a gauge with it. */
export type MetricType = "counter" | "gauge" | "untyped";

export interface Sample {
  /** From {@link labelText}. */
  readonly labels: string;
  readonly value: number;
}

export const METRICS_TYPE = "text/plain; version=0.0.4; charset=utf-8";

const ESCAPES = new Map([["\\", "\\\\"], ['"', '\\"'], ["\n", "\\n"]]);

/** Returns `{a="b"}` with escaped values, or an empty string if there are no labels. */
export function labelText(labels: Readonly<Record<string, string>>): string {
  const pairs = Object.entries(labels).map(([name, value]) => `${name}="${escaped(value)}"`);
  return pairs.length === 0 ? "" : `{${pairs.join(",")}}`;
}

function escaped(value: string): string {
  // UTF-8 cannot encode a lone surrogate.
  return value.toWellFormed().replace(/[\\"\n]/g, (character) => ESCAPES.get(character)!);
}

function numberText(value: number): string {
  if (Number.isFinite(value)) return String(value);
  return Number.isNaN(value) ? "NaN" : value > 0 ? "+Inf" : "-Inf";
}

/** Formats one metric with its samples. Returns an empty string if there are none. */
export function family(name: string, type: MetricType, help: string, samples: readonly Sample[]): string {
  if (samples.length === 0) return "";
  const lines = samples.map(({ labels, value }) => `${name}${labels} ${numberText(value)}\n`);
  return head(name, type, help) + lines.join("");
}

/** Formats a histogram with cumulative buckets, as the format requires. */
export function histogram(
  name: string,
  help: string,
  labels: Readonly<Record<string, string>>,
  { bounds, buckets, count, sum }: Histogram,
): string {
  let text = head(name, "histogram", help);
  let below = 0;
  [...bounds, Infinity].forEach((bound, i) => {
    below += buckets[i]!;
    text += `${name}_bucket${labelText({ ...labels, le: numberText(bound) })} ${below}\n`;
  });
  return `${text}${name}_sum${labelText(labels)} ${numberText(sum)}\n${name}_count${labelText(labels)} ${count}\n`;
}

function head(name: string, type: string, help: string): string {
  return `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n`;
}
