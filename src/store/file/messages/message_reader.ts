/** Reading a range of messages of a channel, from memory or from its files, whichever has them. */
import { FileFailed } from "../../../ports/files.ts";
import { MessagesUnreadable, StoreFailed } from "../../../ports/store.ts";
import type { Sequence } from "../../../protocol/units.ts";
import { firstBlockFrom, type ReadCursor, visitBlock } from "../../memory/mod.ts";
import type { ReadCache } from "./read_cache.ts";
import { HEADER_SIZE } from "../format/mod.ts";
import type { Slice, SliceBlock } from "./slice.ts";
import { SparseBlock } from "./sparse_block.ts";
import type { Tail } from "./tail.ts";

/**
 * Advances `cursor` until it is done. The read stops before an unreadable message, or throws MessagesUnreadable if that
 * is the first message.
 */
export function readMessages(
  cursor: ReadCursor,
  slices: readonly Slice[],
  tail: Tail,
  cache: ReadCache,
): void {
  while (!cursor.done) {
    if (cursor.next >= tail.first) {
      tail.visit(cursor);
      continue;
    }
    const slice = slices[firstBlockFrom(slices, cursor.next)];
    if (slice === undefined || slice.first >= tail.first) {
      cursor.next = tail.first;
      continue;
    }
    cursor.next = Math.max(cursor.next, slice.first);
    let block: SliceBlock | undefined;
    try {
      block = cache.find(slice, cursor.next, cursor.to, cursor.bytesLeft);
    } catch (error) {
      if (cursor.visited === 0 || !(error instanceof StoreFailed || error instanceof FileFailed)) {
        throw unreadable(error, cursor.next, Math.min(slice.last, tail.first - 1));
      }
      cursor.stopped = true;
      return;
    }
    if (block === undefined) cursor.next = Math.min(slice.last + 1, tail.first);
    else if (block instanceof SparseBlock) block.visit(cursor);
    else visitBlock(block, HEADER_SIZE, cursor);
  }
}

/**
 * Maps any read failure to MessagesUnreadable, since writes may still work. `last` is the last sequence of the slice
 * that is not also in memory.
 */
function unreadable(error: unknown, next: Sequence, last: Sequence): unknown {
  if (error instanceof MessagesUnreadable) {
    return error.to <= last ? error : new MessagesUnreadable(error.from, last, error.message);
  }
  if (!(error instanceof StoreFailed || error instanceof FileFailed)) return error;
  const isOfWholeFile = error instanceof StoreFailed || error.code === "not-found";
  return new MessagesUnreadable(next, isOfWholeFile ? last : next, error.message, { cause: error });
}
