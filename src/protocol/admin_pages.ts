/**
 * The admin lists that come in pages. A request with `paged` gets the items whose keys follow its `after`, and the reply's
 * `next` is the last of those keys if more follow. No server keeps a position, so a list survives a leader change. An item
 * that exists throughout is listed exactly once.
 */
import type { AdminCommand, ChannelView, ClientView, SubscriptionView } from "./administration.ts";
import { byBytes } from "./bytes/text.ts";
import type { SessionView } from "./monitoring/mqtt_views.ts";

/** Each page searches all items, so a long list has no more pages than this. */
const PAGES = 32, PAGE_MIN = 500;

export interface PageRequest {
  /** Commands of earlier releases expect the whole list. */
  readonly paged: boolean;
  readonly after: string | undefined;
}

export interface Page<T> {
  readonly items: T[];
  readonly next: string | undefined;
}

export interface PagedList {
  /** The reply's field. */
  readonly name: string;
  keyOf(view: object): string;
}

export const PAGED_LISTS: ReadonlyMap<AdminCommand, PagedList> = new Map<AdminCommand, PagedList>([
  ["channel.ls", { name: "channels", keyOf: ({ name }: ChannelView) => name }],
  ["client.ls", { name: "clients", keyOf: ({ id }: ClientView) => id }],
  ["session.ls", { name: "sessions", keyOf: ({ client_id: id }: SessionView) => id }],
  ["sub.ls", { name: "subscriptions", keyOf: ({ channel, id }: SubscriptionView) => subscriptionKey(channel, id) }],
]);

export function subscriptionKey(channel: string, id: number): string {
  return `${channel} ${String(id).padStart(16, "0")}`;
}

/** Whether the key follows `after` and does not follow `last`. An absent bound is open. */
export function isInPage(key: string, after: string | undefined, last: string | undefined): boolean {
  return (after === undefined || byBytes(key, after) > 0) && (last === undefined || byBytes(key, last) <= 0);
}

/** Returns a page in the order of the keys. It holds the keys of two pages at most. */
export function pageOf<T>(all: readonly T[], keyOf: (item: T) => string, { paged, after }: PageRequest): Page<T> {
  const size = paged ? Math.max(PAGE_MIN, Math.ceil(all.length / PAGES)) : Infinity;
  const first: { key: string; item: T }[] = [];
  let next: string | undefined;
  const trim = () => {
    first.sort((a, b) => byBytes(a.key, b.key));
    if (first.splice(size).length > 0) next = first.at(-1)?.key;
  };
  for (const item of all) {
    const key = keyOf(item);
    if (isInPage(key, after, next) && first.push({ key, item }) >= 2 * size) trim();
  }
  trim();
  return { items: first.map(({ item }) => item), next };
}
