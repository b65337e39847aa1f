/**
 * A new leader's store may hold messages beyond the committed state. They were committed once, but the logs have since
 * lost their ends through a power loss without fsync or a restored backup. The leader commits them again, so that no
 * acknowledged message is lost and all nodes hold the same.
 */
import type { Clock } from "../../ports/clock.ts";
import { type Journal, NotCommitted } from "../../ports/journal.ts";
import type { Log } from "../../ports/log.ts";
import { type MessageLog, MessagesUnreadable, StoreFailed } from "../../ports/store.ts";
import { MsgProto } from "../../protocol/messages/client_messages.ts";
import type { Operation, Publish } from "../../protocol/operations/operations.ts";
import { isRefusal } from "../../protocol/operations/outcomes.ts";
import type { Millis, Nanos, Sequence } from "../../protocol/units.ts";
import type { Machine } from "../../streaming/mod.ts";
import { packStored, type Recorder, splitStored } from "../replica/mod.ts";
import { channelLabel } from "../../protocol/channel_labels.ts";

export interface ReproposalDependencies {
  readonly machine: Machine;
  readonly recorder: Recorder;
  readonly journal: Journal;
  readonly clock: Clock;
  readonly log: Log;
}

/** The size of one proposal. */
const BATCH_BYTES = 256 * 1024;
/** The number of placeholders in one proposal. */
const MAX_EMPTY = 1_000;
const STORE_RETRY_INTERVAL: Millis = 1000;

/** Commits the channels' surplus messages again. `stopped` returns true once this server no longer leads. */
export async function repropose(
  names: readonly string[],
  deps: ReproposalDependencies,
  stopped: () => boolean,
): Promise<void> {
  const { machine, recorder, log } = deps;
  for (const name of names) {
    const messages = recorder.channels.get(name)?.messages;
    if (messages === undefined) continue;
    const known = machine.state.channels.get(name);
    const { first, last } = messages;
    const from = known === undefined ? first : known.last + 1;
    const what = `${channelLabel(name)}: messages ${Math.max(from, first)} to ${last} are in the store, but `;
    if (messages.count === 0 || first > from) {
      log.error(`${what}neither in the log nor are those before them: their numbers are given to the next ones`);
      continue;
    }
    log.warn(`${what}not in the log, which must have lost its end: they are committed again`);
    const create: Operation = { kind: "create channel", channel: name, ...first > 1 ? { last: first - 1 } : {} };
    if (known === undefined && !await commitWithRetry([create], deps, stopped)) continue;
    await reproposeFrom(name, from, messages, deps, stopped);
  }
}

async function reproposeFrom(
  channel: string,
  from: Sequence,
  messages: MessageLog,
  deps: ReproposalDependencies,
  stopped: () => boolean,
): Promise<void> {
  const { last } = messages;
  let toldUntil = 0;
  for (let next = from; next <= last && !stopped();) {
    const batch = new Batch(channel, next);
    try {
      await messages.read(next, last, BATCH_BYTES, (...message) => batch.add(...message));
    } catch (error) {
      if (!(error instanceof StoreFailed && error.code === "corrupt")) throw error;
      const to = error instanceof MessagesUnreadable ? error.to : last;
      const time = await timeOf(messages, to + 1);
      if (time !== undefined) batch.addEmpty(Math.min(to, next + MAX_EMPTY - 1), time);
      if (next > toldUntil) {
        const which = to === next ? `message ${next}` : `messages ${next} to ${to}`;
        const end = time === undefined ? "" : ". Later ones are kept";
        deps.log.error(`${channelLabel(channel)}: ${which} cannot be read: ${error.message}${end}`);
        toldUntil = to;
      }
    }
    if (batch.next === next || !await commitWithRetry(batch.publishes, deps, stopped)) return;
    next = batch.next;
  }
}

/** Returns a message's timestamp, or `undefined` if it is missing or unreadable. */
async function timeOf(messages: MessageLog, sequence: Sequence): Promise<Nanos | undefined> {
  let time: Nanos | undefined;
  try {
    await messages.read(sequence, sequence, 0, (_sequence, buffer, start, end) => {
      time = splitStored(buffer, start, end).timestamp;
      return true;
    });
  } catch (error) {
    if (!(error instanceof StoreFailed)) throw error;
  }
  return time;
}

/** Stored messages with the same timestamp, as a publish without clients. */
class Batch {
  readonly #groups: { readonly time: Nanos; readonly parts: Uint8Array[] }[] = [];

  constructor(readonly channel: string, public next: Sequence) {}

  /** Returns false if the message does not follow the previous one. */
  add(sequence: Sequence, buffer: Uint8Array, start: number, end: number): boolean {
    if (sequence !== this.next) return false;
    const { timestamp, fieldsStart, fieldsEnd } = splitStored(buffer, start, end);
    const fields = buffer.slice(fieldsStart, fieldsEnd);
    const group = this.#groups.at(-1);
    if (group?.time === timestamp) group.parts.push(fields);
    else this.#groups.push({ time: timestamp, parts: [fields] });
    this.next++;
    return true;
  }

  /** Adds empty placeholders up to `to`, so that later messages keep their sequences. */
  addEmpty(to: Sequence, time: Nanos): void {
    const fields = MsgProto.encode({ subject: this.channel });
    this.#groups.push({ time, parts: Array.from({ length: to - this.next + 1 }, () => fields) });
    this.next = to + 1;
  }

  get publishes(): Publish[] {
    const { channel } = this;
    return this.#groups.map(({ time, parts }) => {
      return { kind: "publish", channel, time, messages: packStored(parts), writeClass: "removal" };
    });
  }
}

/**
 * Returns whether all operations took effect. It retries while the log is busy, because later publishes would take
 * their sequences.
 */
async function commitWithRetry(
  operations: readonly Operation[],
  { journal, clock, log }: ReproposalDependencies,
  stopped: () => boolean,
): Promise<boolean> {
  while (!stopped()) {
    try {
      const refusal = (await journal.commit(operations)).find(isRefusal);
      if (refusal !== undefined) log.error(`they are not: ${refusal.text}`);
      return refusal === undefined;
    } catch (error) {
      if (!(error instanceof NotCommitted)) throw error;
      if (error.code !== "store" && error.code !== "busy") return false;
      log.error(`they are not yet: ${error.message}`);
      await new Promise<void>((resolve) => clock.wakeAt(clock.now() + STORE_RETRY_INTERVAL, resolve));
    }
  }
  return false;
}
