/** The status page's lists of MQTT sessions, and of the accounts with retained messages. Topics need a sign-in. */
import type { SessionView } from "../../protocol/monitoring/mqtt_views.ts";
import { byBytes } from "../../protocol/bytes/text.ts";
import type { Monitored } from "./pages.ts";
import { highestFirst, sortedPage } from "./paging.ts";
import { type ListPage, type ListQuery, measureOf, type Measures } from "./status_query.ts";

const MEASURES: Measures<SessionView> = {
  subscriptions: ({ subs_count }) => subs_count,
  queued: ({ queued }) => queued,
  missed: ({ missed }) => missed,
};

export function sessionRows({ mqtt }: Monitored, query: ListQuery): ListPage {
  const found = mqtt?.sessions.filter(({ client_id }) => client_id.toLowerCase().includes(query.search)) ?? [];
  const compare = highestFirst(measureOf(MEASURES, query.sort), (a, b) => byBytes(a.client_id, b.client_id));
  return { total: found.length, rows: sortedPage(found, compare, query) };
}

export function retainedRows({ mqtt }: Monitored, query: ListQuery): ListPage {
  const found = (mqtt?.status.accounts ?? [])
    .filter(({ account, retainedMessages }) => retainedMessages > 0 && account.toLowerCase().includes(query.search))
    .map(({ account, retainedMessages }) => ({ account, msgs: retainedMessages }));
  return { total: found.length, rows: sortedPage(found, (a, b) => byBytes(a.account, b.account), query) };
}

/** Only the leader has these tabs. */
export function mqttTabs({ mqtt, leader }: Monitored): { sessions?: number; retained?: number } {
  if (mqtt === undefined || leader !== "here") return {};
  const { accounts } = mqtt.status;
  return {
    sessions: accounts.reduce((sum, { sessions }) => sum + sessions, 0),
    retained: accounts.reduce((sum, { retainedMessages }) => sum + retainedMessages, 0),
  };
}
