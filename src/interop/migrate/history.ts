/** Restores a channel's existing messages into a new stream, as from a backup, with their sequences and timestamps. */
import { ArchiveWriter, BadArchive, uncompressed } from "../nats_backup/mod.ts";
import { type Cancel, type Clock, sleep } from "../../ports/clock.ts";
import type { ChannelView } from "../../protocol/administration.ts";
import type { Millis, Sequence } from "../../protocol/units.ts";
import type { ChannelMessage } from "./channel_message.ts";
import { CopyFailed } from "./copy_failed.ts";
import type { Pace } from "./pace.ts";
import type { StreamPlan } from "./plan.ts";
import type { Source } from "./source.ts";
import type { Restoration, Target } from "./target.ts";

export interface HistoryDependencies {
  readonly source: Source;
  readonly target: Target;
  readonly clock: Clock;
  readonly pace: Pace;
  /** Called with the last sequence sent and the number of new messages. */
  readonly reached: (sequence: Sequence, count: number) => void;
}

/** The number of chunks in flight, and the size of one. */
const AT_ONCE = 16;
const PIECE_BYTES = 128 * 1024;
/** The bytes held back as a keep-alive, and the interval between them. Even an archive's header outlasts one file. */
const REST_BYTES = 1024;
const SIGN_OF_LIFE: Millis = 1_000;
/** The maximum time spent on collecting one file's messages. */
const LONGEST_FILE: Millis = 60_000;

/** Rejects with CopyFailed, in which case no stream was created. */
export async function restoreHistory(
  plan: StreamPlan,
  channel: ChannelView,
  deps: HistoryDependencies,
): Promise<void> {
  const { source, target, clock } = deps;
  const restoration = await target.beginRestoration(plan, source.clusterId);
  const sending = new Sending(restoration, clock, Math.min(PIECE_BYTES, target.maxPayload));
  const archive = new ArchiveWriter(plan.stream);
  const subject = new TextEncoder().encode(plan.channel);
  const headers = new Uint8Array(0);
  const created = new Date(Number(clock.wall() / 1_000_000n)).toISOString();
  let sentAt = clock.now();
  const sent = { first: 0, last: 0, count: 0 };
  try {
    await sending.send(uncompressed(archive.begin(restoration.config, created), true));
    for await (const { sequence, timestamp, data } of messagesOf(channel, deps)) {
      let pieces = archive.add({ sequence, timestamp, subject, headers, payload: data });
      if (pieces.length === 0 && clock.now() - sentAt > LONGEST_FILE) pieces = archive.cut();
      if (pieces.length > 0) {
        await sending.send(uncompressed(pieces));
        sentAt = clock.now();
      }
      if (sent.count++ === 0) sent.first = sequence;
      sent.last = sequence;
    }
    await sending.send(uncompressed([...archive.endMessages(), ...archive.end()]));
    await sending.drain();
  } catch (cause) {
    throw cause instanceof BadArchive ? new CopyFailed("impossible", cause.message, { cause }) : cause;
  } finally {
    sending.close();
  }
  const { messages, first_seq, last_seq } = await restoration.end();
  const isWhole = messages === sent.count && first_seq === sent.first && last_seq === sent.last;
  // Limits may have removed the oldest messages immediately.
  if (isWhole || (last_seq === sent.last && first_seq > sent.first && messages > 0)) return;
  await target.remove(plan);
  throw new CopyFailed("impossible", `of ${sent.count} messages the stream has ${messages}`);
}

async function* messagesOf(
  channel: ChannelView,
  { source, clock, pace, reached }: HistoryDependencies,
): AsyncGenerator<ChannelMessage> {
  let reading = source.read(channel, channel.first_seq);
  for (;;) {
    const row = await reading;
    const isLast = row.next > channel.last_seq;
    if (!isLast) reading = source.read(channel, row.next);
    // The failure is handled where the promise is awaited.
    reading.catch(() => {});
    for (const message of row.messages) {
      const now = clock.now();
      const wait: Millis = pace.waitAt(now);
      pace.count(now + wait);
      if (wait > 0) await sleep(clock, wait);
      yield message;
    }
    reached(row.next - 1, row.messages.length);
    if (isLast) return;
  }
}

/**
 * Sends an archive in pipelined chunks. The server aborts after 5 seconds of silence, and a file can be sent only when
 * it is complete, so the tail of the previous one is held back and trickled out meanwhile.
 */
class Sending {
  readonly #restoration: Restoration;
  readonly #clock: Clock;
  readonly #size: number;
  readonly #open: Promise<void>[] = [];
  #rest: Uint8Array = new Uint8Array(0);
  #cancel: Cancel = () => {};

  constructor(restoration: Restoration, clock: Clock, size: number) {
    this.#restoration = restoration;
    this.#clock = clock;
    this.#size = size;
  }

  async send(bytes: Uint8Array): Promise<void> {
    await this.#sendAll(this.#rest);
    const end = Math.max(0, bytes.length - REST_BYTES);
    // No keep-alive byte may be sent while these chunks are in flight.
    this.#rest = new Uint8Array(0);
    await this.#sendAll(bytes.subarray(0, end));
    this.#rest = bytes.subarray(end);
    this.#keepAlive();
  }

  /** Resolves when every chunk is acknowledged. */
  async drain(): Promise<void> {
    this.close();
    await this.#sendAll(this.#rest);
    await Promise.all(this.#open.splice(0));
  }

  close(): void {
    this.#cancel();
  }

  async #sendAll(bytes: Uint8Array): Promise<void> {
    this.#cancel();
    for (let at = 0; at < bytes.length; at += this.#size) {
      if (this.#open.length >= AT_ONCE) await this.#open.shift();
      this.#sendOne(bytes.subarray(at, at + this.#size));
    }
  }

  #sendOne(piece: Uint8Array): void {
    const sent = this.#restoration.send(piece);
    // The failure is handled where the promise is awaited.
    sent.catch(() => {});
    this.#open.push(sent);
  }

  #keepAlive(): void {
    this.#cancel();
    this.#cancel = this.#clock.wakeAt(this.#clock.now() + SIGN_OF_LIFE, () => {
      if (this.#rest.length <= 1) return;
      this.#sendOne(this.#rest.subarray(0, 1));
      this.#rest = this.#rest.subarray(1);
      this.#keepAlive();
    });
  }
}
