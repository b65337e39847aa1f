/** Which cluster options can change at run time. */
import type { ClusterOptions } from "../embedded_nats_options.ts";

/** These cannot change, because other servers and clients have been told them. */
const FIXED_OPTIONS = ["name", "host", "port", "permissions", "advertise", "noAdvertise"] as const;

/** Returns the names of the changed options that need a restart. */
export function fixedInCluster(current: ClusterOptions | undefined, next: ClusterOptions | undefined): string[] {
  if (current === undefined && next === undefined) return [];
  if (current === undefined || next === undefined) return ["cluster"];
  const names: string[] = FIXED_OPTIONS.filter((key) => JSON.stringify(current[key]) !== JSON.stringify(next[key]));
  if ((current.tls === undefined) !== (next.tls === undefined)) names.push("tls");
  return names.map((name) => `cluster ${name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)}`);
}

/** Returns the new options, with the old values of those that cannot change. */
export function effectiveCluster(current: ClusterOptions, next: ClusterOptions): ClusterOptions {
  const effective = {
    ...next,
    ...Object.fromEntries(FIXED_OPTIONS.map((key) => [key, current[key]])),
    ...(current.tls === undefined || next.tls === undefined ? { tls: current.tls } : {}),
  };
  return Object.fromEntries(
    Object.entries(effective).filter(([, value]) => value !== undefined),
  ) as unknown as ClusterOptions;
}
