/** Limits the output that waits for all clients together, because each of them may have `max_pending`. */
import type { ClientHost } from "./client.ts";

/** The sum is computed whenever new buffers have reached this fraction of the limit. */
const CHECK_DIVISOR = 16;

function limitOf({ outputMemory, limits }: ClientHost): number {
  return Math.max(outputMemory, limits.maxPending);
}

export function isOutputCheckDue(server: ClientHost): boolean {
  return server.slabs.allocated * CHECK_DIVISOR > limitOf(server);
}

/** Closes the clients with the most pending output, until the rest is within the limit. */
export function closeSlowest(server: ClientHost): void {
  server.slabs.allocated = 0;
  const limit = limitOf(server);
  const lagging = [...server.sessions.values()].filter(({ outbox }) => outbox.pending > 0);
  let total = lagging.reduce((sum, { outbox }) => sum + outbox.pending, 0);
  // If little is pending, the new buffers have been written and are garbage.
  if (total * CHECK_DIVISOR <= 2 * limit) server.reclaimIfGrown();
  if (total <= limit) return;
  server.violations.error(() => `more than ${limit} bytes wait for clients: closing the slowest`);
  for (const client of lagging.sort((a, b) => b.outbox.pending - a.outbox.pending)) {
    if (total <= limit) break;
    total -= client.outbox.pending;
    server.slowConsumer(client);
    client.close("Slow Consumer (Pending Bytes)");
  }
  server.options.reclaimMemory?.();
}
