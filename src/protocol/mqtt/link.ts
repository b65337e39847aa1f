/**
 * One end of an ordered stream of requests or events over NATS messages, which may be lost. A loss is detected and ends
 * the link; nothing is retransmitted.
 *
 *     frame:  offset of its bytes (8) | bytes received from the peer (8) | bytes
 *     bytes:  batches of  length (4) | length of the JSON (4) | JSON | properties and payloads
 */
import { joined } from "../bytes/bytes.ts";
import type { MqttMessage } from "./requests.ts";

/** The bytes in flight. They share a route with Raft, which a slow consumer error would close. */
const WINDOW = 2 * 1024 * 1024;
const BATCH_BYTES = 256 * 1024;
/** What an item counts for besides its message. */
const ITEM_BYTES = 128;
const FRAME_HEAD = 16;
const BATCH_HEAD = 8;

/** Items with the same message object share its bytes within a batch. */
export type LinkItem = object & { readonly message?: MqttMessage | undefined };
type Lengths = Omit<MqttMessage, "payload" | "properties"> & { readonly payload: number; readonly properties: number };

const encoder = new TextEncoder();
const decoder = new TextDecoder();

export class Link<Sent extends LinkItem, Received extends LinkItem> {
  /** The frame that tells the peer that its link is unknown. */
  static readonly RESET: Uint8Array = frameOf(-1, 0, new Uint8Array(0));

  /** An estimate of the bytes that wait for the window. */
  backlog = 0;
  #queue: Sent[] = [];
  /** The rest of the batch that is being sent. */
  #unsent: Uint8Array = new Uint8Array(0);
  #sent = 0;
  #confirmed = 0;
  #received = 0;
  #reported = 0;
  /** The bytes of an incomplete batch, and the offset at which it is worth decoding again. */
  #pieces: Uint8Array[] = [];
  #wanted = BATCH_HEAD;

  /** Whether a frame can be the first of a link. */
  static opens(frame: Uint8Array): boolean {
    return frame.length > FRAME_HEAD && viewOf(frame).getFloat64(0) === 0;
  }

  send(item: Sent): void {
    this.backlog += weightOf(item, this.#queue.at(-1));
    this.#queue.push(item);
  }

  /** Returns the frames to send now, of at most `maxSize` bytes. With `isHeartbeat` there is at least one. */
  frames(maxSize: number, isHeartbeat: boolean): Uint8Array[] {
    const frames: Uint8Array[] = [];
    const add = (bytes: Uint8Array) => {
      frames.push(frameOf(this.#sent, this.#reported = this.#received, bytes));
      this.#sent += bytes.length;
    };
    while (this.#sent - this.#confirmed < WINDOW && (this.#unsent.length > 0 || this.#queue.length > 0)) {
      if (this.#unsent.length === 0) this.#unsent = encodeBatch(this.#nextBatch());
      const bytes = this.#unsent.subarray(0, Math.max(1, maxSize - FRAME_HEAD));
      this.#unsent = this.#unsent.subarray(bytes.length);
      add(bytes);
    }
    if (frames.length === 0 && (isHeartbeat || this.#received - this.#reported >= WINDOW / 4)) add(new Uint8Array(0));
    return frames;
  }

  /** Returns the items that the frame completes, or `undefined` if the link has ended. The frame is not retained. */
  receive(frame: Uint8Array): Received[] | undefined {
    if (frame.length < FRAME_HEAD || viewOf(frame).getFloat64(0) !== this.#received) return undefined;
    this.#confirmed = viewOf(frame).getFloat64(8);
    if (frame.length === FRAME_HEAD) return [];
    this.#pieces.push(frame.slice(FRAME_HEAD));
    this.#received += frame.length - FRAME_HEAD;
    if (this.#received < this.#wanted) return [];
    let bytes = joined(this.#pieces);
    const batches: Received[][] = [];
    const nextLength = () => bytes.length < BATCH_HEAD ? BATCH_HEAD : Math.max(BATCH_HEAD, viewOf(bytes).getUint32(0));
    for (let length = nextLength(); length <= bytes.length; length = nextLength()) {
      const batch = decodeBatch<Received>(bytes.subarray(0, length));
      if (batch === undefined) return undefined;
      batches.push(batch);
      bytes = bytes.subarray(length);
    }
    this.#pieces = bytes.length === 0 ? [] : [bytes];
    this.#wanted = this.#received - bytes.length + nextLength();
    return batches.flat();
  }

  #nextBatch(): Sent[] {
    let weight = 0;
    const end = this.#queue.findIndex((item, i, all) => (weight += weightOf(item, all[i - 1])) >= BATCH_BYTES);
    const batch = this.#queue.splice(0, end < 0 ? Infinity : end + 1);
    this.backlog = this.#queue.length === 0 ? 0 : Math.max(0, this.backlog - weight);
    return batch;
  }
}

function weightOf({ message }: LinkItem, previous: LinkItem | undefined): number {
  const isShared = message === undefined || message === previous?.message;
  return ITEM_BYTES + (isShared ? 0 : message.subject.length + message.properties.length + message.payload.length);
}

function viewOf({ buffer, byteOffset, length }: Uint8Array): DataView {
  return new DataView(buffer, byteOffset, length);
}

function frameOf(offset: number, received: number, bytes: Uint8Array): Uint8Array {
  const frame = new Uint8Array(FRAME_HEAD + bytes.length);
  viewOf(frame).setFloat64(0, offset);
  viewOf(frame).setFloat64(8, received);
  frame.set(bytes, FRAME_HEAD);
  return frame;
}

function encodeBatch(items: readonly LinkItem[]): Uint8Array {
  const places = new Map<MqttMessage, number>();
  const placeOf = (message: MqttMessage) => places.get(message) ?? places.set(message, places.size).size - 1;
  const plain = items.map((item) => item.message === undefined ? item : { ...item, message: placeOf(item.message) });
  const messages = [...places.keys()];
  const lengths = messages.map((each): Lengths => ({
    ...each,
    properties: each.properties.length,
    payload: each.payload.length,
  }));
  const json = encoder.encode(JSON.stringify([plain, lengths]));
  const batch = joined([new Uint8Array(BATCH_HEAD), json, ...messages.flatMap((m) => [m.properties, m.payload])]);
  viewOf(batch).setUint32(0, batch.length);
  viewOf(batch).setUint32(4, json.length);
  return batch;
}

function decodeBatch<Received>(batch: Uint8Array): Received[] | undefined {
  let at = BATCH_HEAD + viewOf(batch).getUint32(4);
  const take = (length: number) => batch.subarray(at, at += length);
  try {
    const [items, lengths] = JSON.parse(decoder.decode(batch.subarray(BATCH_HEAD, at))) as [
      { message?: unknown }[],
      Lengths[],
    ];
    const messages = lengths.map((m) => ({ ...m, properties: take(m.properties), payload: take(m.payload) }));
    for (const item of items) if (typeof item.message === "number") item.message = messages[item.message];
    return items as Received[];
  } catch {
    // Whatever is wrong with the batch, the link ends and the node opens another.
    return undefined;
  }
}
