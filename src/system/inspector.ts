/**
 * Operators send SIGUSR1 to rotate log files, but the runtime also opens its inspector on it: a local port, 9229, on
 * which any user can run code in this process. The runtime has no option against that.
 */
const WATCH_MS = 2000;
const STEP_MS = 5;

/** Closes the inspector whenever it opens, for two seconds after a SIGUSR1. Does not keep the process alive. */
export async function keepInspectorShut(): Promise<void> {
  const { default: inspector } = await import("node:inspector");
  const end = performance.now() + WATCH_MS;
  const timer = setInterval(() => {
    if (inspector.url() !== undefined) inspector.close();
    if (performance.now() > end) clearInterval(timer);
  }, STEP_MS);
  Deno.unrefTimer(timer);
}
