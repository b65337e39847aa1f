/** Runs processes in a cgroup with a share of one core, and optionally a memory limit. */
import type { Scenario } from "../scenario.ts";

const ROOT = "/sys/fs/cgroup";
/** In microseconds. This is the default of container runtimes. */
const PERIOD = 100_000;

/** Returns the words to put before a command. The cgroup is removed with the scenario. */
export function smallHost(fixture: Scenario, cores: number, bytes?: number): string[] {
  const name = `small-host-${crypto.randomUUID()}`;
  const isVersion1 = Deno.readDirSync(ROOT).some((entry) => entry.name === "cpu");
  const groups = new Set<string>();
  const limit = (controller: string, file: string, value: number) => {
    const group = isVersion1 ? `${ROOT}/${controller}/${name}` : `${ROOT}/${name}`;
    Deno.mkdirSync(group, { recursive: true });
    groups.add(group);
    Deno.writeTextFileSync(`${group}/${file}`, `${value}`);
  };
  fixture.finally(() => groups.forEach((group) => Deno.removeSync(group)));
  limit("cpu", isVersion1 ? "cpu.cfs_quota_us" : "cpu.max", cores * PERIOD);
  if (bytes !== undefined) limit("memory", isVersion1 ? "memory.limit_in_bytes" : "memory.max", bytes);
  return [
    "/bin/sh",
    "-c",
    `${[...groups].map((group) => `echo $$ > ${group}/cgroup.procs && `).join("")}exec "$@"`,
    "sh",
  ];
}
