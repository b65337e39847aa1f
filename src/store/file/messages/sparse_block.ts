/** Messages read from a compacted slice: adjacent in the file, with gaps in their sequences. */
import type { Sequence } from "../../../protocol/units.ts";
import type { ReadCursor } from "../../memory/mod.ts";
import { ENTRY_WORDS, entrySequence, HEADER_SIZE } from "../format/mod.ts";
import { firstEntryFrom } from "./index_reader.ts";
import { SliceBlock } from "./slice.ts";

export class SparseBlock extends SliceBlock {
  override get last(): Sequence {
    return entrySequence(this.entries, (this.count - 1) * ENTRY_WORDS);
  }

  /** Returns the word of the first entry at or after `sequence`. */
  override entryAt(sequence: Sequence): number {
    return firstEntryFrom(this.entries, this.count, sequence) * ENTRY_WORDS;
  }

  /** Visits the messages from `cursor.next` on. */
  visit(cursor: ReadCursor): void {
    for (let at = this.entryAt(cursor.next); at < this.count * ENTRY_WORDS; at += ENTRY_WORDS) {
      const sequence = cursor.next = entrySequence(this.entries, at);
      if (sequence > cursor.to) return;
      const size = this.payloadSize(at);
      if (cursor.visited > 0 && size > cursor.bytesLeft) {
        cursor.stopped = true;
        return;
      }
      cursor.bytesLeft -= size;
      cursor.visited++;
      cursor.next++;
      const start = this.payloadStart(at, HEADER_SIZE);
      cursor.stopped = !cursor.visit(sequence, this.data, start, start + size);
      if (cursor.stopped) return;
    }
  }
}
