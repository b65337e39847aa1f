/** The CPU time, memory and disk space of server processes, as Linux reports them. */

export const MB = 2 ** 20;

/** Returns a process's CPU time in milliseconds. Threads that have exited are not counted. */
export function cpuTime(pid: number): number {
  let millis = 0;
  for (const { name } of Deno.readDirSync(`/proc/${pid}/task`)) millis += threadCpuTime(pid, Number(name));
  return millis;
}

/** Returns a thread's CPU time in milliseconds, or 0 if it has exited. The main thread's id is the process's. */
export function threadCpuTime(pid: number, thread: number): number {
  try {
    return parseInt(Deno.readTextFileSync(`/proc/${pid}/task/${thread}/schedstat`)) / 1e6;
  } catch {
    return 0;
  }
}

/** Returns the resident anonymous memory in MB. The kernel cannot reclaim it, so it is what a memory limit must hold. */
export function anonymousMemory(pid: number): number {
  return Number(/RssAnon:\s+(\d+)/.exec(Deno.readTextFileSync(`/proc/${pid}/status`))?.[1]) / 1_024;
}

/** Returns the allocated MB of a file or directory. Files that are deleted meanwhile count as empty. */
export function diskUsage(path: string): number {
  try {
    const { isDirectory, blocks } = Deno.lstatSync(path);
    let size = (blocks ?? 0) * 512 / MB;
    if (isDirectory) { for (const { name } of Deno.readDirSync(path)) size += diskUsage(`${path}/${name}`); }
    return size;
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return 0;
    throw error;
  }
}

export function sleep(millis: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, millis));
}
