/** One outage of a link is one finding, which names all that it stops. */
import type { Finding } from "../../protocol/monitoring/diagnosis.ts";

const NAMED_MAX = 5;

/** A leaf node knows why its hub is out of reach. A hub knows only the domain, so it keeps the first finding about each. */
export function mergeOutages(findings: readonly Finding[]): Finding[] {
  const link = findings.find(({ code }) => code === "leaf_disconnected");
  const effects = findings.filter(({ domain }) => domain !== undefined)
    .sort((a, b) => Number(a.code === "no_subscriber") - Number(b.code === "no_subscriber"));
  const groups = link === undefined ? Map.groupBy(effects, ({ domain }) => domain).values() : [[link, ...effects]];
  const merged = new Map<Finding, Finding | undefined>();
  for (const [first, ...others] of groups) {
    if (first === undefined || others.length === 0) continue;
    const places = [...new Set(others.map(({ about }) => about))];
    const more = places.length > NAMED_MAX ? `, and ${places.length - NAMED_MAX} more` : "";
    merged.set(first, {
      ...first,
      cause: `${first.cause} That also stops ${places.slice(0, NAMED_MAX).join(", ")}${more}.`,
    });
    for (const other of others) merged.set(other, undefined);
  }
  return findings.flatMap((finding) => merged.has(finding) ? merged.get(finding) ?? [] : finding);
}
