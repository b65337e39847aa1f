/** Reading a range of messages from blocks in memory: the loop that every message log shares. */
import type { MessageVisitor } from "../../ports/store.ts";
import type { Sequence } from "../../protocol/units.ts";
import { type MessageBlock, WORDS } from "./message_block.ts";

/** The position and the remaining byte budget of a read. */
export class ReadCursor {
  visited = 0;
  /** The visitor returned `false`, or the byte budget is exhausted. */
  stopped = false;

  /**
   * @param next the next sequence to visit  @param bytesLeft bytes that may still be handed out; the first message always
   * may
   */
  constructor(public next: Sequence, readonly to: Sequence, public bytesLeft: number, readonly visit: MessageVisitor) {}

  get done(): boolean {
    return this.stopped || this.next > this.to;
  }
}

/** Visits the messages of `block` from `cursor.next` on. `header` bytes precede each payload. */
export function visitBlock(block: MessageBlock, header: number, cursor: ReadCursor): void {
  const last = Math.min(block.last, cursor.to);
  const { data, entries } = block;
  let sequence = Math.max(cursor.next, block.first);
  let at = block.entryAt(sequence);
  for (; sequence <= last; sequence++, at += WORDS) {
    const size = entries[at + 6]!;
    if (cursor.visited > 0 && size > cursor.bytesLeft) {
      cursor.stopped = true;
      break;
    }
    cursor.bytesLeft -= size;
    cursor.visited++;
    const start = block.payloadStart(at, header);
    if (!cursor.visit(sequence, data, start, start + size)) {
      cursor.stopped = true;
      sequence++;
      break;
    }
  }
  cursor.next = Math.max(cursor.next, sequence);
}
