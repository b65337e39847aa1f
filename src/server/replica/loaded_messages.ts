/** Writes the messages of a `load messages` operation to the store, with the gaps between them. */
import { type LoadMessages, LoadRecordReader } from "../../protocol/operations/load_operations.ts";
import { isLater } from "../../protocol/units.ts";
import { leaveGap } from "./placeholders.ts";
import type { Recorder } from "./recorder.ts";
import { packStored } from "./stored_message.ts";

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
      const left = leaveGap(log, sequence, timestamp);
      if (isLater(left)) await left;
      log.append(sequence, timestamp, records, start, end);
    }
  });
}
