/** `/subsz`: the subject trees and what is in them. */
import { StepBudget, type Steps } from "../../../protocol/steps.ts";
import { hasWildcard } from "../../../protocol/subjects/subjects.ts";
import type { Account } from "../delivery/mod.ts";
import { BadParameter, booleanParameter, pageParameters, readable, timeText } from "./page_texts.ts";
import { type Interest, NatsSubscription, validLiteral } from "../subjects/mod.ts";
import { utf8 } from "../../wire/frames.ts";
import type { ShownServer } from "./shown_server.ts";
import type { SubscriptionFacts } from "./connection_view.ts";

/** The page's object. It may miss subscriptions that begin meanwhile. Throws BadParameter before the first step. */
export function subsz(server: ShownServer, query: URLSearchParams): Steps<object> {
  const wantsList = booleanParameter(query, "subs");
  const { offset, limit } = pageParameters(query);
  const test = query.get("test") ?? "";
  if (test !== "" && (!validLiteral(test) || hasWildcard(test))) {
    throw new BadParameter(`invalid test subject, must be valid publish subject: ${test}`);
  }
  const accounts = [...server.accounts.values()]
    .filter((account) => !query.get("acc") || account.name === query.get("acc"));
  return content(server, { accounts, wantsList, offset, limit, test, isWhole: query.has("whole") });
}

interface SubscriptionQuery {
  readonly accounts: readonly Account[];
  readonly wantsList: boolean;
  readonly offset: number;
  readonly limit: number;
  readonly test: string;
  /** Whether the page has its heading even without subscriptions. */
  readonly isWhole: boolean;
}

function* content(server: ShownServer, query: SubscriptionQuery): Steps<object> {
  const { accounts, wantsList, offset, limit, test, isWhole } = query;
  const page: object[] = [];
  const budget = new StepBudget();
  let total = 0;
  for (const account of wantsList ? accounts : []) {
    for (const { locals } of listsOf(account, test)) {
      for (const each of locals) {
        if (each instanceof NatsSubscription && total++ >= offset && page.length < limit) {
          page.push({ toJSON: () => ({ account: account.name, ...subscriptionView(each, idOf(each)) }) });
        }
      }
      if (budget.spend(1 + locals.length)) yield;
    }
  }
  if (total === 0 && !isWhole) return statistics(accounts);
  return {
    server_id: server.serverId,
    now: timeText(server.clock.wall()),
    ...statistics(accounts),
    total,
    offset,
    limit,
    ...(page.length === 0 ? {} : { subscriptions_list: page }),
  };
}

/** One subscription in detail. */
export function subscriptionView(subscription: SubscriptionFacts, cid: number) {
  return {
    subject: readable(subscription.subject),
    ...(subscription.queue === undefined ? {} : { qgroup: readable(subscription.queue) }),
    sid: readable(subscription.sid),
    msgs: subscription.delivered,
    ...(subscription.max > 0 ? { max: subscription.max } : {}),
    cid,
  };
}

function idOf(subscription: NatsSubscription): number {
  return (subscription.target as { readonly id?: number }).id ?? 0;
}

/** With a `test` subject, returns only the subscriptions that match it. */
function listsOf({ tree }: Account, test: string): Iterable<{ readonly locals: readonly Interest[] }> {
  if (test === "") return tree.lists();
  const match = tree.match(utf8(test));
  return [match, ...match.groups];
}

/** Returns the statistics of the accounts' subject trees and caches. */
export function statistics(accounts: readonly Account[]) {
  const sum = (of: (account: Account) => number) => accounts.reduce((total, account) => total + of(account), 0);
  const fanouts: number[] = [];
  for (const { cache } of accounts) cache.forEach((match) => fanouts.push(match.locals.length + match.groups.length));
  const lookups = sum(({ cache }) => cache.lookups);
  return {
    num_subscriptions: sum(({ tree }) => tree.localCount + tree.remoteCount),
    num_cache: sum(({ cache }) => cache.size),
    num_inserts: sum(({ tree }) => tree.insertCount),
    num_removes: sum(({ tree }) => tree.removeCount),
    num_matches: lookups,
    cache_hit_rate: lookups === 0 ? 0 : sum(({ cache }) => cache.hits) / lookups,
    max_fanout: fanouts.reduce((most, fanout) => Math.max(most, fanout), 0),
    avg_fanout: fanouts.length === 0 ? 0 : fanouts.reduce((total, fanout) => total + fanout, 0) / fanouts.length,
  };
}
