/** Decides whether a start leaves the store offline for a while, and serves it meanwhile. */
import type { Options } from "../config/mod.ts";
import type { MessageBus } from "../ports/message_bus.ts";
import type { Store } from "../ports/store.ts";
import type { Nuid } from "../protocol/nuid.ts";
import { offlineStoreOf, refuseDuplicateServer } from "../server/mod.ts";
import type { ImportHost } from "./import_host.ts";
import type { Lifecycle } from "./lifecycle.ts";
import type { Monitoring } from "./monitoring.ts";
import { ownerOf } from "./recorded_owner.ts";
import type { Nats, System } from "./registry.ts";

export interface OfflineStart {
  readonly options: Options;
  readonly system: System;
  readonly lifecycle: Lifecycle;
  readonly monitoring: Monitoring;
  readonly importer: ImportHost | undefined;
  readonly nuid: Nuid;
  readonly nats: Nats;
  readonly bus: MessageBus;
}

/** Returns `undefined` if the store, which must be locked, is to be recovered now. Rejects as a recovery does. */
export async function startOffline(
  store: Store,
  { options, system, lifecycle, monitoring, importer, nuid, nats, bus }: OfflineStart,
): Promise<{ readonly ended: Promise<void> } | undefined> {
  const { cluster, partitioning, clusterId, administration: takesAdminCommands } = options.streaming;
  const { memory: budget, clock, log } = system;
  // A node cannot delete on its own, and nobody reaches a server without NATS.
  if (cluster.clustered || partitioning || !bus.connected) return undefined;
  if (budget === undefined || budget.pool === Infinity) return undefined;
  const survey = await store.survey?.();
  // The recovery refuses another cluster's store, and no client may connect before an import.
  if (survey?.info.clusterId !== clusterId || importer?.isDue(survey.info)) return undefined;
  const offline = await offlineStoreOf(survey, { budget, clock, log });
  if (offline === undefined) return undefined;
  await nats.serveOwner?.(ownerOf({ info: survey.info, channels: offline.channels }, lifecycle));
  await refuseDuplicateServer(bus, survey.info, nuid);
  const { serveOffline } = await import("../server/offline_endpoints.ts");
  const { jetStreamAccounts: accounts, obstacleToJetStream: obstacle } = nats;
  const hasJetStream = options.nats.jetstream && (obstacle === undefined || accounts !== undefined);
  lifecycle.offline = offline;
  const served = serveOffline(offline, {
    ...{ bus, clock, log, takesAdminCommands, serverId: lifecycle.serverId },
    info: () => ({ ...survey.info, account: nats.account ?? "" }),
    diagnose: (scope) => monitoring.diagnose(scope),
    jetstream: hasJetStream ? { domain: options.nats.jetstreamDomain, accounts } : undefined,
  });
  nats.greetClients?.();
  return { ended: served.then(() => lifecycle.offline = undefined) };
}
