/** Has the store recover its files, and checks the server's record against the configuration. */
import type { Log } from "../../ports/log.ts";
import { type RecoveredState, type Store, StoreFailed } from "../../ports/store.ts";
import { StartFailed } from "../../protocol/errors.ts";
import type { ServerInfo } from "../../protocol/messages/stored_records.ts";
import { serverInfo } from "../../protocol/subjects/subjects.ts";
import { indexedStreamLabel } from "../../protocol/channel_labels.ts";
import { recoveredWithCompression } from "../replica/mod.ts";

export interface RecoverySettings {
  readonly clusterId: string;
  readonly discoverPrefix: string;
  readonly clustered: boolean;
}

/** Reads the store. Rejects with StartFailed when it belongs to another cluster, StoreFailed when it cannot be read. */
export async function readStore(
  store: Store,
  settings: RecoverySettings,
  log: Log,
): Promise<{ recovered: RecoveredState | undefined; info: ServerInfo }> {
  const fresh = serverInfo(settings.clusterId, settings.discoverPrefix, "");
  const recovered = recoveredWithCompression(await recover(store, fresh, log));
  if (recovered === undefined) {
    log.notice("No recovered state");
    return { recovered, info: fresh };
  }
  const streams = [...recovered.channels.keys()].filter((name) => indexedStreamLabel(name) !== undefined).length;
  const channels = recovered.channels.size - streams;
  if (streams > 0) log.notice(`Recovered ${streams} stream(s)`);
  if (channels > 0 || streams === 0) log.notice(`Recovered ${channels} channel(s)`);
  const { info } = recovered;
  // The server record is corrupt, but the cluster's log has the same data.
  if (info === undefined) return { recovered, info: fresh };
  checkInfo(info, settings, log);
  return { recovered, info: { ...info, subClose: info.subClose === "" ? fresh.subClose : info.subClose } };
}

function checkInfo(info: ServerInfo, settings: RecoverySettings, log: Log): void {
  if (info.clusterId !== settings.clusterId) {
    throw new StartFailed(
      `cluster ID "${settings.clusterId}" does not match recovered value of "${info.clusterId}"`,
    );
  }
  if (settings.clustered && info.nodeId === "" && info.mode === "apart") {
    throw new StartFailed(
      "this store has JetStream streams that were written while it ran without -clustered, and a cluster would lose them. " +
        "Start it standalone, back it up and restore into a new cluster; to do without them, start with an empty store",
    );
  }
  if (settings.clustered && info.nodeId === "") {
    throw new StartFailed("stan: cannot restart server in clustered mode if it was not previously clustered");
  }
  if (!settings.clustered && info.nodeId !== "" && info.mode === "") {
    log.warn("This store belongs to a clustered server: its clients and subscriptions are in the replicated log");
  }
}

/**
 * The only error that a new record fixes. After another, such as a wrong key, it would destroy the server's identity.
 */
const NO_RECORD = "no server state recovered but channels present";

/** A store that lost its server record but has channels gets a new record and is read again. */
async function recover(store: Store, fresh: ServerInfo, log: Log): Promise<RecoveredState | undefined> {
  try {
    return await store.recover();
  } catch (error) {
    if (!(error instanceof StoreFailed) || error.message !== NO_RECORD) throw error;
    log.warn(
      `Server state was not recovered, but channels are present: ${error.message}. A new server record is written`,
    );
    await store.init(fresh);
    return await store.recover();
  }
}
