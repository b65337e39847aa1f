/**
 * Before Node 22.15, the npm command cannot replace its process, so it starts this one as a child. It forwards signals,
 * but not SIGKILL, which would leave this process running with the store's lock and the ports.
 */
import type { Millis } from "../protocol/units.ts";

/** Holds the ID of the wrapper process. Set by `scripts/npm/nats-streaming-server.cjs` and `own_program.ts`. */
export const WRAPPER = "NATS_STREAMING_WRAPPER_PID";
const CHECK_INTERVAL: Millis = 250;

/** Kills this process when its wrapper has been killed. Does nothing without a wrapper. */
export function endWithWrapper(): void {
  if (Deno.permissions.querySync({ name: "env", variable: WRAPPER }).state !== "granted") return;
  const wrapper = Deno.env.get(WRAPPER);
  if (wrapper === undefined) return;
  // The programs that this process starts have another parent.
  Deno.env.delete(WRAPPER);
  const timer = setInterval(() => {
    if (String(Deno.ppid) !== wrapper) Deno.kill(Deno.pid, "SIGKILL");
  }, CHECK_INTERVAL);
  Deno.unrefTimer(timer as unknown as number);
}
