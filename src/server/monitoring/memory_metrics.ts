/** The metrics of the memory budget. There are none if the memory limit is unknown. */
import { labelText } from "../../protocol/monitoring/metrics_text.ts";
import { table } from "./metrics_table.ts";
import type { Monitored } from "./pages.ts";

/** `address` is the value of the label `server_id`. */
export function memoryMetrics({ memoryBudget }: Monitored, address: string): string {
  const memory = memoryBudget?.();
  if (memory === undefined || memory.budget.capacity === Infinity) return "";
  return table([memory], () => labelText({ server_id: address }), [
    ["nss_memory_budget_bytes", "gauge", "Memory for state and clients", ({ budget }) => budget.capacity],
    ["nss_memory_evictable_bytes", "gauge", "Caches and failover buffers", ({ budget }) => budget.evictable.total],
    [
      "nss_memory_refused_total",
      "counter",
      "Connections and requests for more state that it has refused",
      ({ budget, refused }) => refused + budget.refusedConnections,
    ],
  ]) + table(Object.entries(memory.budget.items), ([item]) => labelText({ item, server_id: address }), [
    ["nss_memory_used_bytes", "gauge", "Estimated use of that budget", ([, bytes]) => Math.round(bytes)],
  ]);
}
