/** The `statsz` object of STATSZ messages, from which nats-surveyor and `nats server list` take their figures. */
import type { Page } from "../../../protocol/json/json_page.ts";
import { clientFailures, type ShownServer, timeText } from "../pages/mod.ts";

/** The members of `/jsz` that make up `jetstream.stats`. */
const JETSTREAM_STATS = ["memory", "storage", "reserved_memory", "reserved_storage", "accounts", "ha_assets", "api"];

/** `jsz` is the `/jsz` page of a server with JetStream. */
export function statistics(server: ShownServer, jsz: Page | undefined): object {
  const routes = server.routes.list();
  const peers = [...routes, server.routes.past, ...server.leaves.list(), server.leaves.past];
  const totals = server.totals.plus([...server.sessions.values(), ...server.localBuses.all, ...peers]);
  const clients = server.totals.plus([...server.sessions.values(), ...server.localBuses.all]);
  const usage = server.options.usage?.() ?? { memory: 0, cores: 1, cpu: 0 };
  const accounts = [...server.accounts.values()];
  return {
    ...{ start: timeText(server.started), mem: usage.memory, cores: usage.cores, cpu: usage.cpu },
    ...{ connections: server.sessions.size, total_connections: server.totals.connections },
    active_accounts: accounts.filter(({ connections }) => connections > 0).length,
    subscriptions: accounts.reduce((sum, { tree }) => sum + tree.localCount + tree.remoteCount, 0),
    sent: { msgs: totals.outMessages, bytes: totals.outBytes },
    received: { msgs: totals.inMessages, bytes: totals.inBytes },
    sent_to_clients: { msgs: clients.outMessages, bytes: clients.outBytes },
    received_from_clients: { msgs: clients.inMessages, bytes: clients.inBytes },
    slow_consumers: server.totals.slowConsumers,
    ...clientFailures(server),
    gomaxprocs: usage.cores,
    ...(routes.length === 0 ? {} : {
      routes: routes.map((route) => ({
        ...{ rid: route.id, name: route.remoteName, pending: route.pendingBytes },
        sent: { msgs: route.outMessages, bytes: route.outBytes },
        received: { msgs: route.inMessages, bytes: route.inBytes },
      })),
    }),
    active_servers: routes.length + 1,
    ...jetStreamStatistics(jsz),
  };
}

function jetStreamStatistics(jsz: Page | undefined): object {
  if (jsz?.status !== 200) return {};
  const page = new Map<string, unknown>(Object.entries(JSON.parse(jsz.body)));
  if (page.get("disabled") === true) return {};
  const stats = Object.fromEntries(JETSTREAM_STATS.map((name) => [name, page.get(name)]));
  return {
    jetstream: { config: page.get("config"), stats, meta: page.get("meta_cluster"), limits: page.get("limits") },
  };
}
