/** The list of all option rows, and lookups in it. */
import type { KeyGroup, OptionRow } from "./option_row.ts";
import { clusterRows } from "./cluster_rows.ts";
import { natsBlockRows } from "./nats_block_rows.ts";
import { natsRows } from "./nats_rows.ts";
import { processRows } from "./process_rows.ts";
import { channelLimitRows, limitRows } from "./limit_rows.ts";
import { fileStoreRows, sqlStoreRows } from "./store_rows.ts";
import { streamingRows } from "./streaming_rows.ts";
import { leafNodeRows } from "./leaf_node_rows.ts";
import { webSocketRows } from "./web_socket_rows.ts";
import { bridgeRows } from "./bridge_rows.ts";
import { mqttRows } from "./mqtt_rows.ts";

export const OPTION_ROWS: readonly OptionRow[] = [
  ...streamingRows,
  ...limitRows,
  ...channelLimitRows,
  ...clusterRows,
  ...fileStoreRows,
  ...sqlStoreRows,
  ...natsRows,
  ...natsBlockRows,
  ...webSocketRows,
  ...mqttRows,
  ...bridgeRows,
  ...leafNodeRows,
  ...processRows,
];

const flagRows = new Map<string, OptionRow>();
const keyRows = new Map<string, OptionRow>();
for (const row of OPTION_ROWS) {
  for (const flag of row.flags ?? []) flagRows.set(flag, row);
  for (const key of row.keys ?? []) keyRows.set(`${row.group} ${key}`, row);
}

/** The row of a flag, by any of its names. */
export function rowOfFlag(name: string): OptionRow | undefined {
  return flagRows.get(name);
}

/** The row of a key in a group; `key` in any letter case. */
export function rowOfKey(group: KeyGroup, key: string): OptionRow | undefined {
  return keyRows.get(`${group} ${key.toLowerCase()}`);
}

/** Returns the canonical name of a key: the first of its row. */
export function canonicalKey(group: KeyGroup, key: string): string | undefined {
  return rowOfKey(group, key)?.keys?.[0];
}

/** Returns the documented names of all flags that have an effect, without dashes. */
export function serverFlags(): string[] {
  return OPTION_ROWS.flatMap(({ flags, idle }) => flags === undefined || idle === true ? [] : [flags.at(-1)!]);
}

/** Returns all names of the flags that take a value, without dashes. */
export function valuedFlags(): string[] {
  return OPTION_ROWS.flatMap(({ flags = [], kind }) => kind === "bool" ? [] : flags);
}
