/** The account that a recovered store belongs to. */
import type { RecoveredState } from "../ports/store.ts";
import { accountOfChannel } from "../protocol/jetstream/account_channels.ts";
import { STREAM_CHANNEL_PREFIX } from "../protocol/jetstream/core.ts";
import type { Lifecycle } from "./lifecycle.ts";
import type { StoreOwner } from "./registry.ts";

/** A store without data that has never joined a cluster has no owner, so a misconfigured new node can be corrected. */
export function ownerOf(
  recovered: Pick<RecoveredState, "info"> & { readonly channels: ReadonlyMap<string, unknown> } | undefined,
  lifecycle: Lifecycle,
): StoreOwner {
  const { account = "", clusterIdentity = "" } = recovered?.info ?? {};
  const channels = [...recovered?.channels.keys() ?? []];
  const others = new Set(channels.map(accountOfChannel));
  return {
    account: channels.length > 0 || clusterIdentity !== "" ? account : "",
    hasStreams: channels.some((name) => name.startsWith(STREAM_CHANNEL_PREFIX)),
    hasOwnStreams: (name) => lifecycle.server?.machine.state.accounts.has(name) ?? others.has(name),
  };
}
