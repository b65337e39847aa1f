/** Lists of the JetStream API come in pages. */
import { type ApiRequest, fieldsOf } from "./api.ts";

export interface ListPage<T> {
  readonly items: readonly T[];
  readonly total: number;
  readonly offset: number;
  readonly limit: number;
}

/** The page that a request asks for by its `offset`. */
export function pageOf<T>(request: ApiRequest, all: readonly T[], limit: number): ListPage<T> {
  const offset = Math.max(0, Math.min(fieldsOf(request).whole("offset") ?? 0, all.length));
  return { items: all.slice(offset, offset + limit), total: all.length, offset, limit };
}
