/** Tells the operator that memory is short, and what takes it. The texts can name any account's streams. */
import { formatBytes } from "../../protocol/measures.ts";
import type { MemoryBudget } from "../../protocol/memory_budget.ts";
import type { Alarm } from "../../protocol/monitoring/alarms.ts";
import { memoryOfMessages, memoryOfReaders, type State, type Stream } from "../../streaming/mod.ts";

/** An item or a stream is named if it takes this share of what is in use. */
const NAMED_SHARE = 0.1;

/** For the log, because a node that is far above its budget may end before `doctor` can reach it. */
export function shortageRemedy(isClustered: boolean): string {
  return "Purge or delete streams, or give the server more memory" +
    (isClustered ? ". If the nodes run out of memory first, see -cluster_force_delete" : "");
}

export function memoryWarnings(budget: MemoryBudget, state: State, isClustered: boolean): Alarm[] {
  // A node is asked for each announcement, and has no offline streams.
  const [offline, ...others] = isClustered
    ? []
    : state.streams.values().map(({ stream }) => stream).filter(({ isOffline }) => isOffline);
  const more = others.length === 0 ? "" : `, like ${others.length} more`;
  return [
    ...offline === undefined ? [] : [{
      kind: "stream_offline" as const,
      text: `${nameOf(offline)} is offline${more}: its index did not fit into the memory at the start`,
    }],
    ...budget.isShort ? [{ kind: "memory_low" as const, text: shortageText(budget, state) }] : [],
  ];
}

export function shortageText({ used, capacity, items }: MemoryBudget, { streams }: State): string {
  const parts = Object.entries(items).filter(([, bytes]) => bytes >= NAMED_SHARE * used).sort((a, b) => b[1] - a[1])
    .map(([item, bytes]) => `${item.replace("_", " ")} ${formatBytes(bytes)}`);
  let largest: Stream | undefined, most = NAMED_SHARE * used;
  for (const channel of streams.values()) {
    const bytes = memoryOfMessages(channel.stream) + memoryOfReaders(channel);
    if (bytes > most) [largest, most] = [channel.stream, bytes];
  }
  return `the memory budget is almost used up, with ${formatBytes(used)} of ${formatBytes(capacity)}: ` +
    parts.join(", ") + (largest === undefined ? "" : `; ${nameOf(largest)} takes the most`);
}

function nameOf({ account, config: { name } }: Stream): string {
  return `stream ${JSON.stringify(name)}${account === "" ? "" : ` of account ${JSON.stringify(account)}`}`;
}
