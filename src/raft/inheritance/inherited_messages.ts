/** Supplies the messages of an imported state, and verifies those that the store already holds. */
import type { MessageSource } from "../../ports/journal.ts";
import type { LoggedMessages, Predecessor } from "../../ports/predecessor.ts";
import type { MessageVisitor } from "../../ports/store.ts";
import type { Sequence } from "../../protocol/units.ts";
import type { InheritedEntry } from "./inherited_entry.ts";

/**
 * Missing messages come from the Go log if it is the imported one (`isOwn`), then from the entry, then from `others`.
 * `predecessor` is absent after the import and on a node that had no Go log.
 */
export function inheritedMessages(
  { channels, messages }: InheritedEntry,
  predecessor: Predecessor | undefined,
  isOwn: boolean,
  others: MessageSource,
): MessageSource {
  return {
    async fetch(channel, incarnation, from, to, into) {
      let next = from;
      const take: MessageVisitor = (sequence, bytes, start, end) => {
        if (sequence !== next) return true;
        into.take(sequence, bytes, start, end);
        next++;
        return true;
      };
      if (isOwn) predecessor?.readMessages(channel, next, to, take);
      const newest = messages.find((one) => one.channel === channel)?.first ?? to + 1;
      if (next < newest && next <= to) {
        const end = Math.min(newest - 1, to);
        await others.fetch(channel, incarnation, next, end, into);
        next = end + 1;
      }
      visit(messages, channel, take);
      if (next <= to) await others.fetch(channel, incarnation, next, to, into);
    },
    // The Go server stored only committed messages, but the directory may belong to an earlier channel with this name.
    agrees(channel, incarnation, first, last) {
      if (predecessor === undefined) return others.agrees(channel, incarnation, first, last);
      const { id, since } = channels.find(({ name }) => name === channel)!;
      const storedId = predecessor.storedId(channel);
      return Promise.resolve(id !== 0 && storedId !== 0 ? id === storedId : since <= predecessor.last.index);
    },
  };
}

function visit(messages: readonly LoggedMessages[], channel: string, take: MessageVisitor): void {
  for (const { channel: name, first, lengths, bytes } of messages) {
    if (name !== channel) continue;
    let at = 0;
    let sequence: Sequence = first;
    for (const length of lengths) {
      take(sequence++, bytes, at, at + length);
      at += length;
    }
  }
}
