/** Runs processes in a cgroup with a memory limit. The kernel kills a process that exceeds it. */

const VERSION_1 = "/sys/fs/cgroup/memory";
const ROOT = exists(VERSION_1) ? VERSION_1 : "/sys/fs/cgroup";
const LIMIT = ROOT === VERSION_1 ? "memory.limit_in_bytes" : "memory.max";

/** Moves the shell into a new cgroup and execs the command. */
const ENTER = `group=${ROOT}/limited-$$
mkdir $group && echo $0 > $group/${LIMIT} && echo $$ > $group/cgroup.procs && exec "$@"`;

/** Whether this process may set limits. */
export const canLimitMemory: boolean = mayLimit();

/** Wraps the command so that it is limited to `bytes` of memory. */
export function limited(command: readonly string[], bytes: number): readonly string[] {
  return ["/bin/sh", "-c", ENTER, `${bytes}`, ...command];
}

/** Call this after the process has exited. */
export function removeGroupOf(pid: number): void {
  try {
    Deno.removeSync(`${ROOT}/limited-${pid}`);
  } catch {
    // The cgroup was never created.
  }
}

function exists(path: string): boolean {
  try {
    return Deno.statSync(path).isDirectory;
  } catch {
    return false;
  }
}

function mayLimit(): boolean {
  const group = `${ROOT}/limited-trial-${Deno.pid}`;
  try {
    Deno.mkdirSync(group);
    const isThere = Deno.statSync(`${group}/${LIMIT}`).isFile;
    Deno.removeSync(group);
    return isThere;
  } catch {
    return false;
  }
}
