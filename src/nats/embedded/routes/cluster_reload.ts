/** Which cluster options can change at run time. */
import type { ClusterOptions } from "../embedded_nats_options.ts";

/** Returns the names of the changed options that need a restart. */
export function fixedInCluster(current: ClusterOptions | undefined, next: ClusterOptions | undefined): string[] {
  if (current === undefined && next === undefined) return [];
  if (current === undefined || next === undefined) return ["cluster"];
  const effective = effectiveCluster(current, next);
  return (["name", "host", "port"] as const).filter((key) => effective[key] !== next[key]).map((key) =>
    `cluster ${key}`
  );
}

/** Returns the new options with the old address. A name can be changed but not removed. */
export function effectiveCluster({ name, host, port }: ClusterOptions, next: ClusterOptions): ClusterOptions {
  return { ...name === undefined ? {} : { name }, ...next, host, port };
}
