/** Reads the `fleet` block of `mqtt`. */
import { ConfigMap, type Entry, natsKind } from "../language/mod.ts";
import type { NatsFleet } from "../nats_options.ts";
import { canonicalKey } from "../rows/mod.ts";
import { readDuration } from "./leaf_nodes_transport.ts";
import type { NatsProblems } from "./problems.ts";

/** One level is `+`, and no other has a wildcard. */
const FILTER = /^(?!\$)([^+#/\0]*\/)*\+(\/[^+#/\0]*)*$/;
const EXAMPLE = '"sites/+/status"';

export function readFleet(entry: Entry, problems: NatsProblems): NatsFleet | undefined {
  if (!(entry.value instanceof ConfigMap)) {
    return void problems.error(entry, `Expected fleet to be a map, got ${natsKind(entry.value)}`);
  }
  const fleet = { status: "", offlineAfter: 300_000, account: "" };
  for (const part of entry.value.entries.values()) {
    const key = canonicalKey("nats.mqtt.fleet", part.key);
    if (key === "status" || key === "account") fleet[key] = problems.string(part) ?? "";
    else if (key === "offline_after") fleet.offlineAfter = readDuration(part, problems);
    else problems.unknownField(part);
  }
  if (FILTER.test(fleet.status)) return fleet;
  problems.error(entry, `"fleet" needs "status": a topic with one "+" for the host's name, such as ${EXAMPLE}`);
}
