/** Writes the messages of a `load messages` operation to the store, with the gaps between them. */
import type { MessageLog } from "../../ports/store.ts";
import { type LoadMessages, LoadRecordReader, SKIPPED_GAP_MIN } from "../../protocol/load_operations.ts";
import type { Nanos, Sequence } from "../../protocol/units.ts";
import type { Recorder } from "./recorder.ts";
import { packStored } from "./stored_message.ts";

/** The fields of a message with an empty subject. */
const PLACEHOLDER = Uint8Array.of(0x12, 0);
/** A store that cannot leave gaps gets at most this many placeholders in a row. It treats a longer gap as lost messages. */
const PLACEHOLDERS_MAX = 100_000;

export function storeLoaded(recorder: Recorder, operation: LoadMessages): Promise<void> {
  const { channel, records } = operation;
  return recorder.write(channel, async (log) => {
    for (const record = new LoadRecordReader(operation); record.next();) {
      const { sequence, timestamp, start, end } = record;
      if (sequence <= log.last) {
        // The Raft log is being replayed: the recorder compares the message with the stored one.
        const messages = packStored([records.subarray(start, end)]);
        await recorder.append({ channel, messages, first: sequence, time: timestamp });
        continue;
      }
      if (sequence - log.last > SKIPPED_GAP_MIN) await skip(log, sequence, timestamp);
      else fill(log, sequence, timestamp);
      log.append(sequence, timestamp, records, start, end);
    }
  });
}

function fill(log: MessageLog, next: Sequence, timestamp: Nanos): void {
  while (log.last + 1 < next) log.append(log.last + 1, timestamp, PLACEHOLDER, 0, PLACEHOLDER.length);
}

async function skip(log: MessageLog, next: Sequence, timestamp: Nanos): Promise<void> {
  // A gap must follow a stored message.
  if (log.count === 0) fill(log, log.last + 2, timestamp);
  if (await log.skipRemoved?.(next) === true) return;
  if (next - log.last > PLACEHOLDERS_MAX) log.skipTo(next);
  else fill(log, next, timestamp);
}
