/** Pagination for the lists of the JetStream API. */
import { type ApiRequest, optionsOf } from "./api.ts";

export interface ListPage<T> {
  readonly items: readonly T[];
  readonly total: number;
  readonly offset: number;
  readonly limit: number;
}

/** Returns the page that starts at the request's `offset`. */
export function pageOf<T>(request: ApiRequest, all: readonly T[], limit: number): ListPage<T> {
  const offset = Math.max(0, Math.min(optionsOf(request).whole("offset") ?? 0, all.length));
  return { items: all.slice(offset, offset + limit), total: all.length, offset, limit };
}
