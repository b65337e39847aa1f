/** Creates a bridge's session, and keeps its subscriptions in line with `out`. */
import { required } from "../../../protocol/assert.ts";
import { type BridgeSettings, sessionNameOf } from "../../../protocol/bridge_settings.ts";
import { parseFilter } from "../../../protocol/mqtt/mod.ts";
import type { Session } from "../session.ts";
import { removeSubscription, storeSubscription } from "../subscription_records.ts";
import type { BridgeBroker } from "./context.ts";

/** Returns the QoS of the bridge's entries. A line may have a lower one. */
export function queueQosOf({ qos, version }: BridgeSettings): 1 | 2 {
  return qos ?? (version === 4 ? 1 : 2);
}

/** Returns `undefined` if a full disk keeps the session from being created. */
export function sessionFor({ parts, sessions }: BridgeBroker, settings: BridgeSettings): Session | undefined {
  const { log, retained } = parts;
  const clientId = sessionNameOf(settings.name);
  const present = sessions.all.get(clientId);
  const qos = queueQosOf(settings);
  const isBridge = present?.record.bridge !== undefined;
  const missing = settings.outbound.filter((filter) => !isBridge || present.subscriptions.get(filter)?.qos !== qos);
  const remoteFilters = [
    ...new Set([...present?.record.bridge?.filters ?? [], ...settings.inbound.map((each) => settings.prefix + each)]),
  ];
  const isRecorded = remoteFilters.length === present?.record.bridge?.filters.length;
  if ((!isRecorded || missing.length > 0) && !log.hasHeadroom) return undefined;
  const session = isRecorded
    ? present
    : sessions.saveBridge(clientId, { ...present?.record.bridge, filters: remoteFilters });
  for (const filter of missing) {
    const earlier = session.subscriptions.get(filter);
    const allRetained = retained.count === 0 ? undefined : { unconfirmed: 0, unqueued: 0, end: log.next };
    storeSubscription(parts, {
      ...required(parseFilter(filter), "a configured filter"),
      ...{ filter, qos, noLocal: true, retainAsPublished: true, retainHandling: 1, identifier: 0 },
      ...{ session, sequence: 0, request: clientId, owed: earlier === undefined ? allRetained : earlier.owed },
    });
  }
  for (const subscription of [...session.subscriptions.values()]) {
    if (!settings.outbound.includes(subscription.filter)) removeSubscription(parts, subscription);
  }
  return session;
}
