import assert from "node:assert/strict";
import { message, packed, string, uint64 } from "../../protocol/bytes/schema.ts";
import { MessageIds } from "../contents/mod.ts";
import { concatenated, written } from "./snapshot_pieces.ts";
import { IdsSnapshot, restoreIds, writeIds } from "./stream_snapshot.ts";

/** The format as released builds declare it. */
const ReleasedIds = message({
  ids: string(1),
  sequences: packed(2),
  times: packed(3),
  newest: string(4),
  newestSequence: uint64(5),
});

Deno.test("message ids are written and read in steps, as they were at the start", () => {
  const ids = new MessageIds();
  const sequences = Array.from({ length: 20_000 }, (_, i) => i + 1);
  const timeOf = (sequence: number) => 1_700_000_000_000 + sequence;
  for (const sequence of sequences) ids.add({ id: `é${sequence}`, sequence, time: timeOf(sequence) });
  const writing = writeIds(ids);
  let [step, steps] = [writing.next(), 1];
  for (; !step.done; step = writing.next(), steps++) {
    ids.remove(`é${20_001 - steps}`);
    ids.forgetBefore(timeOf(steps * 5_000));
    ids.add({ id: `new${steps}`, sequence: 20_000 + steps, time: timeOf(30_000) });
  }
  assert.ok(steps > 4);
  const expected = ReleasedIds.encode({
    ids: sequences.map((sequence) => `é${sequence}`).join("\r\n"),
    sequences,
    times: sequences.map(timeOf),
    newest: "é20000",
    newestSequence: 20_000,
  });
  assert.deepEqual(concatenated(step.value), expected);
  const restored = new MessageIds();
  assert.equal([...restoreIds(restored, IdsSnapshot.decode(expected))].length, 4);
  assert.deepEqual(written(writeIds(restored)), expected);
});
