/** Types and helpers that all lists of the status page share. */
import type { Nanos } from "../../protocol/units.ts";
import type { Paging } from "./paging.ts";
import type { SubscriptionFilter } from "./subscription_list.ts";

export interface ListQuery extends Paging, SubscriptionFilter {
  /** A column's name. An unknown name selects the list's default order. */
  readonly sort: string;
}

/** One page of a list, and the number of matches in the whole list. */
export interface ListPage {
  readonly total: number;
  readonly rows: readonly object[];
}

/** Sort keys by column name. */
export type Measures<T> = Readonly<Record<string, (item: T) => number>>;

export function measureOf<T>(measures: Measures<T>, name: string): ((item: T) => number) | undefined {
  return Object.hasOwn(measures, name) ? measures[name] : undefined;
}

/** Converts to Unix milliseconds; 0 means that the time is unknown. */
export function millisOf(time: Nanos | undefined): number | undefined {
  return time === undefined || time === 0n ? undefined : Number(time / 1_000_000n);
}
