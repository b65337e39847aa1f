import assert from "node:assert/strict";
import { messagesIn } from "../../../protocol/messages/copied_messages.ts";
import { storedFields } from "../../../protocol/messages/stored_fields.ts";
import { CommandFailed } from "../../command.ts";
import type { BackupRecord } from "./backup_file.ts";
import { RestoredAges } from "./restore_ages.ts";

const CHANNEL = { kind: "channel", name: "a", incarnation: 1, first_seq: 1, last_seq: 5 } as const;

function restored(steps: string | undefined, bytes: number[]): BackupRecord[] {
  return [...new RestoredAges(0n).keptIn([
    { kind: "channel", value: steps === undefined ? CHANNEL : { ...CHANNEL, clock_steps: steps } },
    { kind: "messages", value: { first: 1, bytes: new Uint8Array(bytes) } },
  ])];
}

function timesAfter(steps: string | undefined): number[] {
  const messages = [5, 15, 25, 100].flatMap((time) => [5, 0, 0, 0, 4 << 3 | 2, 1, 7, 5 << 3, time]);
  const [, record] = restored(steps, [0, 0, 0, 0, ...messages]);
  assert.ok(record?.kind === "messages");
  const fields = [...messagesIn(record.value.bytes)].map(storedFields);
  assert.deepEqual(fields.map(({ payload }) => [...payload]), [[], [7], [7], [7], [7]]);
  return fields.map(({ timestamp }) => Number(timestamp));
}

Deno.test("a plain channel's timestamps move past the later steps, and a lost message stays empty", () => {
  assert.deepEqual(timesAfter(undefined), [0, 5, 15, 25, 100]);
  assert.deepEqual(timesAfter("10-20,30-90"), [0, 75, 80, 85, 100]);
  assert.deepEqual(timesAfter("10-1000"), [0, 995, 1000, 1000, 1000]);
});

Deno.test("a truncated message in a backup with steps is refused", () => {
  assert.throws(() => restored("10-20", [9, 0, 0, 0, 1]), CommandFailed);
});
