/** `/accountz` and `/accstatz`: the accounts, one of them in detail, and their traffic. */
import { claimsIn } from "../../../protocol/accounts/nats_jwt.ts";
import type { Account } from "../delivery/mod.ts";
import { systemImports } from "../accounts/system_imports.ts";
import { exportView, importView, mappingsView, tokenView } from "./account_view.ts";
import { BadParameter, booleanParameter, timeText } from "./page_texts.ts";
import type { ShownServer } from "./shown_server.ts";
import { statistics } from "./subsz.ts";
import type { Traffic } from "../totals.ts";

/** The names of all accounts; with `acc` one account. Throws BadParameter for an unknown one. */
export function accountz(server: ShownServer, query: URLSearchParams): unknown {
  const name = query.get("acc");
  const { systemAccount } = server.options;
  const heading = {
    server_id: server.serverId,
    now: timeText(server.clock.wall()),
    ...(systemAccount === undefined ? {} : { system_account: systemAccount }),
  };
  if (name === null || name === "") {
    const names = [...server.accounts.keys(), ...(systemAccount === undefined ? [] : [systemAccount])];
    return { ...heading, accounts: [...new Set(names)].sort() };
  }
  const account = server.accounts.get(name);
  if (account === undefined) throw new BadParameter(`Account ${name} does not exist`);
  return { ...heading, account_detail: detail(server, account) };
}

function detail(server: ShownServer, account: Account) {
  const { name, configured } = account;
  const { systemAccount } = server.options;
  const { exports = [], imports = [], mappings = [], jwt } = configured?.options ?? { name };
  const isSystem = name === systemAccount;
  const all = [
    ...(systemAccount === undefined || isSystem ? [] : systemImports(name, systemAccount, imports)),
    ...imports,
  ];
  return {
    account_name: name,
    update_time: timeText(configured?.since ?? server.started),
    ...(isSystem ? { is_system: true } : {}),
    expired: false,
    complete: true,
    jetstream_enabled: false,
    leafnode_connections: account.leafNodes,
    client_connections: connectionsOf(server, account).length,
    subscriptions: account.tree.localCount,
    ...(mappings.length === 0 ? {} : { mappings: mappingsView(mappings) }),
    ...(exports.length === 0 ? {} : { exports: exports.map(exportView) }),
    ...(all.length === 0
      ? {}
      : { imports: all.map((one) => importView(one, server.accounts.get(one.account)?.configured?.options)) }),
    ...(server.options.jetstream === true && { name_tag: name }),
    ...(jwt === undefined ? {} : tokenView(jwt)),
    sublist_stats: statistics([account]),
  };
}

/** The traffic of the accounts named by `acc`, of all when none is; with `unused` of those without connections, too. */
export function accstatz(server: ShownServer, query: URLSearchParams): unknown {
  const wanted = query.getAll("acc");
  const isUnusedWanted = booleanParameter(query, "unused");
  const accounts = [...server.accounts.values()].filter((account) =>
    (wanted.length === 0 || wanted.includes(account.name)) &&
    (isUnusedWanted || account.leafNodes + connectionsOf(server, account).length > 0)
  );
  return {
    server_id: server.serverId,
    now: timeText(server.clock.wall()),
    account_statz: accounts.map((account) => trafficOf(server, account)),
  };
}

/** Returns an account's connection counts, and the traffic of its clients and leaf nodes since the start. */
export function trafficOf(server: ShownServer, account: Account) {
  const connections = connectionsOf(server, account);
  const leaves = server.leaves.list().filter(({ accountName }) => accountName === account.name);
  const sum = server.totals.of(account).plus([...connections, ...leaves]);
  return {
    acc: account.name,
    conns: connections.length,
    leafnodes: account.leafNodes,
    total_conns: connections.length + account.leafNodes,
    sent: { msgs: sum.outMessages, bytes: sum.outBytes },
    received: { msgs: sum.inMessages, bytes: sum.inBytes },
    slow_consumers: sum.slowConsumers,
    ...(server.options.jetstream === true && { name: nameOf(account), num_subscriptions: account.tree.localCount }),
  };
}

/** Returns the name in the account's JWT, or else its own. */
function nameOf({ name, configured }: Account): string {
  return claimsIn(configured?.options.jwt ?? "")?.name || name;
}

/** Clients, and the listed buses of this process. */
function connectionsOf(server: ShownServer, account: Account): Traffic[] {
  const sessions = [...server.sessions.values()].filter((session) => session.account === account);
  const buses = [...server.localBuses.all].filter(({ id, accountName }) => id > 0 && accountName === account.name);
  return [...sessions, ...buses];
}
