/** Converts a stream that a cluster holds in its log to the metadata records in which a standalone server stores it. */
import { STREAM_KEY } from "../protocol/jetstream/core.ts";
import {
  Context,
  indexOf,
  recordSchedules,
  redeliveriesKey,
  restateAll,
  type State,
  storeConsumer,
  type StreamChannel,
  undeliverableKey,
} from "./core/mod.ts";
import { encodeStreamRecord, recordAllDeleted, recordOrigins } from "./streams/mod.ts";
import { storeAllAcks } from "./retention/mod.ts";

const STANDALONE = { heartbeatInterval: 0, heartbeatTimeout: 0, heartbeatFailCount: 0, clustered: false };

/** Returns what `recoverState` needs besides the subscriptions. It changes the state, whose server must have stopped. */
export function standaloneRecords(state: State, channel: StreamChannel): Map<string, string> {
  const { consumers } = channel;
  const stream = channel.stream;
  const { schedules, origins } = stream;
  const context = new Context(state, STANDALONE);
  const records = new Map([[STREAM_KEY, encodeStreamRecord(stream)]]);
  for (const consumer of consumers.values()) {
    storeConsumer(context, consumer);
    for (const [sequence, count] of consumer.group.redeliveries) {
      records.set(redeliveriesKey(consumer.sub, sequence), String(count));
    }
    for (const sequence of consumer.dispatch.undeliverable) {
      records.set(undeliverableKey(consumer.group, sequence), "1");
    }
  }
  recordOrigins(context, channel, origins.keys());
  recordAllDeleted(context, channel);
  storeAllAcks(context, channel);
  if (schedules !== undefined) {
    const all = schedules.unrecorded = new Set();
    indexOf(stream).visitSequences(0, (sequence) => {
      if (schedules.get(sequence) !== undefined) all.add(sequence);
      return true;
    });
    recordSchedules(context, channel);
  }
  restateAll(context, channel);
  for (const effect of context.take()) {
    if (effect.kind !== "metadata") continue;
    if (effect.text === undefined) records.delete(effect.key);
    else records.set(effect.key, effect.text);
  }
  return records;
}
