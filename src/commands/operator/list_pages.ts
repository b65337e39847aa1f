/** Fetches all pages of an admin list, and joins them into one reply of each server. */
import { isInPage, type PagedList, type PageRequest } from "../../protocol/admin_pages.ts";
import type { ChannelServer, ReplyHead } from "../../protocol/administration.ts";
import { byBytes } from "../../protocol/bytes/text.ts";

interface Replies {
  readonly responses: readonly (ReplyHead & { readonly next?: string | undefined })[];
  readonly missing: readonly ChannelServer[];
}

/**
 * Partitioned servers end their pages at different keys, and an earlier release sends its whole list each time. So a round
 * counts only up to the lowest `next`. A server that refuses any page has refused the list.
 */
export async function allPages(
  { name, keyOf }: PagedList,
  ask: (page: PageRequest) => Promise<Replies>,
): Promise<Replies> {
  const itemsOf = (reply: object = {}): object[] => Reflect.get(reply, name) ?? [];
  const [lists, failures] = [new Map<string, ReplyHead>(), new Map<string, ReplyHead>()];
  const absent = new Map<string, ChannelServer>();
  let after: string | undefined;
  do {
    const { responses, missing } = await ask({ paged: true, after });
    const [last] = responses.flatMap(({ next }) => next ?? []).sort(byBytes);
    for (const server of missing) absent.set(server.server, server);
    // Successive leaders serve one list, and two of them may reply to one request.
    for (const [owner, reply] of new Map(responses.map((each) => [each.shared ? each.server : "", each]))) {
      if (reply.error !== undefined || reply.gone === true) failures.set(owner, reply);
      const page = itemsOf(reply).filter((item) => isInPage(keyOf(item), after, last));
      lists.set(owner, { ...reply, [name]: itemsOf(lists.get(owner)).concat(page) });
    }
    after = last;
  } while (after !== undefined);
  return { responses: [...lists].map(([owner, list]) => failures.get(owner) ?? list), missing: [...absent.values()] };
}
