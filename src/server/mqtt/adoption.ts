/**
 * Copies the retained messages from nats-server's stream, which an import or a restore has brought into the account. The
 * stream stays as it is, and a record notes that it has been copied.
 */
import { Pauses } from "../../ports/time_slices.ts";
import { isLoading } from "../../protocol/operations/load_operations.ts";
import { NATS_RETAINED_STREAM } from "../../protocol/mqtt_names.ts";
import { retainedOfNatsServer } from "../../protocol/mqtt/mod.ts";
import { readStored } from "../jetstream/mod.ts";
import type { AccountParts } from "./account_parts.ts";
import { Kind } from "./records.ts";

/** Whether there is a stream to copy, and space for it. */
export function isAdoptionDue(parts: AccountParts): boolean {
  const size = sizeToCopy(parts);
  return size !== undefined && parts.log.refusalToGrow(size) === undefined;
}

/** Returns `undefined` if there is no stream to copy. Its creation time tells it from an earlier one. */
function sizeToCopy({ machine, log }: AccountParts): number | undefined {
  const stream = machine.state.streams.get(NATS_RETAINED_STREAM)?.stream;
  const isNew = stream !== undefined && !isLoading(stream) && log.sequencesOf(markOf(stream.created)).length === 0;
  return isNew ? stream.countedBytes : undefined;
}

/** A topic that has a retained message keeps it, so an interrupted copy can be repeated. Rejects with StoreFailed. */
export async function adoptRetained(parts: AccountParts): Promise<void> {
  const { log, retained, machine, clock, notice, account } = parts;
  const channel = machine.state.streams.get(NATS_RETAINED_STREAM);
  const size = sizeToCopy(parts);
  if (channel === undefined || size === undefined) return;
  const refusal = log.refusalToGrow(size);
  if (refusal !== undefined) {
    return parts.problems.error(() =>
      `MQTT: account ${JSON.stringify(account)} needs ${size} bytes to copy "${NATS_RETAINED_STREAM}": ${refusal}`
    );
  }
  const pauses = new Pauses(clock);
  const copied = new Set<string>();
  let unreadable = 0;
  for (
    let from = 1, stored;
    (stored = await readStored(parts, channel, from, channel.last));
    from = stored.sequence + 1
  ) {
    const message = retainedOfNatsServer(stored);
    if (message === undefined) unreadable++;
    else if (copied.has(message.subject) || !retained.has(message.subject)) {
      copied.add(message.subject);
      retained.set(message);
    }
    await log.whenReady();
    if (pauses.isDue) await pauses.pause();
  }
  log.append(markOf(channel.stream.created), new Uint8Array(0));
  await log.settled();
  notice(
    `MQTT: account ${JSON.stringify(account)} has taken the retained messages of ${copied.size} topics from ` +
      `"${NATS_RETAINED_STREAM}"${unreadable === 0 ? "" : `, and left ${unreadable} without a usable topic`}`,
  );
}

function markOf(created: bigint): string {
  return `${Kind.adoption}.${created}`;
}
