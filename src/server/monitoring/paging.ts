/** Pages and sorts lists as the Go server does. */
import type { Pauses } from "../../ports/time_slices.ts";
import { byBytes } from "../../protocol/bytes/text.ts";

const PAGE_LIMIT = 1024;

export interface Paging {
  readonly offset: number;
  readonly limit: number;
}

/** Parses `offset` and `limit`. As on the Go server, an invalid value selects the default. */
export function paging(query: URLSearchParams): Paging {
  const offset = wholeNumber(query.get("offset"));
  const limit = wholeNumber(query.get("limit"));
  return {
    offset: offset === undefined || offset < 0 ? 0 : offset,
    limit: limit === undefined || limit <= 0 ? PAGE_LIMIT : limit,
  };
}

export function wholeNumber(text: string | null): number | undefined {
  return text !== null && /^[+-]?\d{1,15}$/.test(text) ? Number(text) : undefined;
}

/** One page of `items`, sorted by name in byte order. */
export function pageOf<T>(items: ReadonlyMap<string, T>, { offset, limit }: Paging): T[] {
  const names = [...items.keys()].sort(byBytes);
  return names.slice(offset, offset + limit).map((name) => items.get(name)!);
}

export type Compare<T> = (a: T, b: T) => number;

/** Sorts by `measure`, descending; `otherwise` breaks ties. Each item is measured once. */
export function highestFirst<T>(measure: ((item: T) => number) | undefined, otherwise: Compare<T>): Compare<T> {
  if (measure === undefined) return otherwise;
  // A late page compares each item many times.
  const values = new Map<T, number>();
  const measured = (item: T) => {
    let value = values.get(item);
    if (value === undefined) values.set(item, value = measure(item));
    return value;
  };
  return (a, b) => measured(b) - measured(a) || otherwise(a, b);
}

/** One page of `items` in the order of `compare`. The first pages take about linear time. */
export function sortedPage<T>(items: Iterable<T>, compare: Compare<T>, { offset, limit }: Paging): T[] {
  const wanted = offset + limit;
  const best: T[] = [];
  for (const item of items) {
    if (best.length >= wanted && compare(item, best[wanted - 1]!) >= 0) continue;
    let [low, high] = [0, best.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (compare(item, best[middle]!) < 0) high = middle;
      else low = middle + 1;
    }
    best.splice(low, 0, item);
    if (best.length > wanted) best.pop();
  }
  return best.slice(offset);
}

/**
 * Makes a comparison of {@link highestFirst} measure its items now, with pauses, so that only the sorting is left. Other
 * work runs during a pause, so the caller must drop the items that are gone.
 */
export async function measureAhead<T>(
  items: readonly T[],
  compare: Compare<T>,
  exists: (item: T) => boolean,
  pauses: Pauses,
): Promise<void> {
  for (const item of items) {
    if (pauses.isDue) await pauses.pause();
    if (exists(item)) compare(item, item);
  }
}
