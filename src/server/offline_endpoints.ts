/** Connects an offline store to the admin commands, and to the JetStream API of each account. Loaded on demand. */
import type { JetStreamAccounts } from "../ports/jetstream_accounts.ts";
import { LimitedLog } from "../ports/limited_log.ts";
import { required } from "../protocol/assert.ts";
import { STREAMING_ACCOUNT } from "../protocol/jetstream/account_channels.ts";
import type { ServerInfo } from "../protocol/messages/stored_records.ts";
import { AdminDispatcher, offlineCommands } from "./admin/mod.ts";
import { adminAccounts, AdminEndpoint } from "./admin_endpoint.ts";
import { OfflineApi } from "./jetstream/mod.ts";
import type { OfflineStore } from "./memory/mod.ts";
import type { ServerDependencies } from "./server_dependencies.ts";
import { UserBus } from "./user_bus.ts";

export interface OfflineEndpointDependencies extends Pick<ServerDependencies, "bus" | "clock" | "log" | "diagnose"> {
  readonly serverId: string;
  readonly info: () => ServerInfo;
  readonly takesAdminCommands: boolean;
  /** Absent if JetStream is not served. */
  readonly jetstream: { readonly domain: string; readonly accounts: JetStreamAccounts | undefined } | undefined;
}

/** Serves until the store's wait ends. */
export async function serveOffline(store: OfflineStore, deps: OfflineEndpointDependencies): Promise<void> {
  const refusals = new LimitedLog(deps.log, deps.clock, "refused requests");
  const admin = deps.takesAdminCommands ? adminEndpoint(store, deps, refusals) : undefined;
  const closeApis = openApis(store, deps, refusals);
  admin?.open();
  await store.wait();
  admin?.close();
  await closeApis();
  refusals.close();
}

function adminEndpoint(store: OfflineStore, deps: OfflineEndpointDependencies, refusals: LimitedLog): AdminEndpoint {
  const { bus, info, jetstream } = deps;
  // The store's lock is a standalone server's lease.
  const outbound = { leading: true, replyWhenLeased: (reply: () => void) => reply() };
  const common = { ...deps, outbound, clustered: false, maxPayload: () => bus.maxPayload };
  const dispatcher = new AdminDispatcher(common, offlineCommands(store, deps));
  const accounts = adminAccounts({ bus, systemAccount: jetstream?.accounts?.system }, info, refusals);
  return new AdminEndpoint(accounts, info().clusterId, () => Promise.resolve(dispatcher), common);
}

/** Returns the function that closes them. The bus of an account that has lost JetStream is disconnected. */
function openApis(
  store: OfflineStore,
  { bus, jetstream }: OfflineEndpointDependencies,
  refusals: LimitedLog,
): () => Promise<unknown> {
  if (jetstream === undefined) return () => Promise.resolve();
  const { domain, accounts } = jetstream;
  const own = new OfflineApi(store, new UserBus(bus, { refusals }), STREAMING_ACCOUNT, domain);
  const others = new Map<string, { readonly api: OfflineApi; readonly bus: UserBus }>();
  const follow = () => {
    for (const name of accounts?.names() ?? []) {
      if (name === accounts?.streaming || others.has(name)) continue;
      const inAccount = new UserBus(required(bus.inAccount?.(name), "an account's bus"), { refusals });
      others.set(name, { api: new OfflineApi(store, inAccount, name, domain), bus: inAccount });
    }
  };
  accounts?.onChange(follow);
  follow();
  return () => {
    accounts?.onChange(() => {});
    own.close();
    for (const { api } of others.values()) api.close();
    return Promise.all(others.values().map(({ bus }) => bus.close()));
  };
}
