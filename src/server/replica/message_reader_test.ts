/** Reading from a store with unreadable messages. */
import assert from "node:assert/strict";
import { FileFailed } from "../../ports/files.ts";
import { type ChannelStore, MessagesUnreadable, StoreFailed } from "../../ports/store.ts";
import { RecordingLog } from "../../../tests/support/recording_log.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { emptyState } from "../../streaming/mod.ts";
import { Losses } from "./losses.ts";
import { MessageReader } from "./message_reader.ts";

/** Messages 1 to 10 of which some cannot be read; `cause` says why. */
function damagedStore(bad: readonly number[], cause?: unknown, journal: object = {}) {
  const clock = new VirtualClock();
  const log = new RecordingLog();
  const messages = {
    first: 1,
    last: 10,
    read(from: number, to: number, _max: number, visit: (sequence: number) => boolean): number {
      for (let at = from; at <= to; at++) {
        if (!bad.includes(at)) visit(at);
        else if (at > from) return at;
        else throw new MessagesUnreadable(at, at, `bad (file "x", offset ${at})`, { cause });
      }
      return to + 1;
    },
  };
  const channels = new Map([["foo", { name: "foo", messages } as unknown as ChannelStore]]);
  const losses = new Losses(channels);
  const machine = { state: emptyState() };
  const reader = new MessageReader({ machine, recorder: { channels }, journal, losses, clock, log });
  const readAll = () => {
    const given: number[] = [];
    for (let next = 1; next <= 10;) next = reader.read("foo", next, 10, 1e6, (at) => given.push(at) > 0) as number;
    return given;
  };
  return { clock, log, messages, losses, reader, readAll };
}

Deno.test("messages after a corrupt one are delivered; the corrupt one is logged once and remembered", () => {
  const { log, messages, losses, readAll } = damagedStore([3, 4, 8]);
  assert.deepEqual(readAll(), [1, 2, 5, 6, 7, 9, 10]);
  assert.deepEqual(readAll(), [1, 2, 5, 6, 7, 9, 10]);
  assert.deepEqual(losses.texts, [
    'channel "foo": messages 3 to 4 cannot be read: bad (file "x", offset 3)',
    'channel "foo": message 8 cannot be read: bad (file "x", offset 8)',
  ]);
  assert.equal(log.lines.length, 3);
  messages.first = 5;
  assert.equal(losses.texts.length, 1, "what was removed meanwhile is not missed");
});

Deno.test("an I/O error skips no message, however long it lasts", async () => {
  const bad = [3];
  const { clock, readAll } = damagedStore(bad, new FileFailed("other", "x", "input/output error"));
  assert.throws(readAll, StoreFailed);
  await clock.advance(600_000);
  assert.throws(readAll, StoreFailed);
  bad.pop();
  assert.equal(readAll().length, 10);
});

Deno.test("a file that cannot be opened is retried, and a missing one is not", async () => {
  for (const code of ["denied", "too-many-open"] as const) {
    const { clock, readAll } = damagedStore([3], new FileFailed(code, "x", code));
    assert.throws(readAll, StoreFailed);
    await clock.advance(60_000);
    assert.throws(readAll, StoreFailed);
  }
  assert.equal(damagedStore([3], new FileFailed("not-found", "x", "gone")).readAll().length, 9);
});

Deno.test("a cluster node skips no message for a failed open, although no other node can read it either", async () => {
  const bad = [1];
  const recall = () => Promise.resolve({ kind: "lost", next: 2 });
  const { losses, reader } = damagedStore(bad, new FileFailed("too-many-open", "x", "too many open files"), { recall });
  await assert.rejects(async () => await reader.read("foo", 1, 10, 1e6, () => true), StoreFailed);
  reader.maintain(1_000);
  await new Promise((resolve) => setTimeout(resolve));
  assert.equal(losses.finalUntil("foo", 1), undefined);
});
