/**
 * Packs the decoded PubMsgs of one channel's batch into {@link PackedMessages}. Each message is copied once, and the
 * buffers are reused between batches.
 */
import { copyBytes } from "../bytes/bytes.ts";
import { HEADERS_OVERHEAD, writeHeadersAndData } from "../messages/message_headers.ts";
import { ORIGIN_TIME_BYTES, writeOriginTime } from "../messages/origin_time.ts";
import { MARKS, type PackedMessages } from "./operations.ts";
import { FIELD_OVERHEAD, type PubMsgOffsets, writeField } from "../messages/publish_request.ts";
import type { Offset } from "../units.ts";

const FIRST_CAPACITY = 16 * 1024;
const FIRST_MESSAGES = 64;
/**
 * A buffer doubles up to this size and then grows by an eighth, because with large messages many batches are queued at
 * once.
 */
const DOUBLED_CAPACITY = 512 * 1024;
/** Larger buffers are released after a batch, so that one burst of large messages does not hold memory indefinitely. */
const KEPT_CAPACITY = 4 * 1024 * 1024;

const NONE = new Uint8Array(0);

export class MessagePacker {
  #bytes = new Uint8Array(FIRST_CAPACITY);
  #bounds = new Int32Array(FIRST_MESSAGES * MARKS);
  #used = 0;
  #count = 0;

  get count(): number {
    return this.#count;
  }

  /** The bytes packed so far. */
  get size(): number {
    return this.#used;
  }

  /**
   * Adds the message whose PubMsg was decoded from `buffer`, and returns its index. `reply[replyStart, replyEnd)` is
   * the NATS reply subject for the ack, and `client` the publisher's clientID.
   */
  add(
    buffer: Uint8Array,
    message: PubMsgOffsets,
    replyStart: Offset,
    replyEnd: Offset,
    client: Uint8Array,
  ): number {
    const needed = (message.subjectEnd - message.subjectStart) + (message.replyEnd - message.replyStart) +
      (message.dataEnd - message.dataStart) + (message.guidEnd - message.guidStart) + (replyEnd - replyStart) +
      client.length + 3 * FIELD_OVERHEAD;
    if (this.#used + needed > this.#bytes.length) this.#growBytes(this.#used + needed);
    const mark = this.#count * MARKS;
    if (mark + MARKS > this.#bounds.length) this.#growBounds();
    const bytes = this.#bytes;
    const bounds = this.#bounds;
    let at = this.#used;
    bounds[mark] = at;
    at = writeField(bytes, at, 2, buffer, message.subjectStart, message.subjectEnd);
    if (message.replyEnd > message.replyStart) {
      at = writeField(bytes, at, 3, buffer, message.replyStart, message.replyEnd);
    }
    if (message.dataEnd > message.dataStart) {
      at = writeField(bytes, at, 4, buffer, message.dataStart, message.dataEnd);
    }
    bounds[mark + 1] = at;
    at = copyBytes(buffer, message.guidStart, message.guidEnd, bytes, at);
    bounds[mark + 2] = at;
    at = copyBytes(buffer, replyStart, replyEnd, bytes, at);
    bounds[mark + 3] = at;
    at = copyBytes(client, 0, client.length, bytes, at);
    bounds[mark + 4] = at;
    this.#used = at;
    return this.#count++;
  }

  /**
   * Adds a message that was published to a stream and has no client. `buffer[replyStart, replyEnd)` is the NATS reply
   * subject, `buffer[headers, data)` the headers and `buffer[data, end)` the data. `mark` takes the place of the guid.
   */
  addPlain(
    channel: Uint8Array,
    buffer: Uint8Array,
    replyStart: Offset,
    replyEnd: Offset,
    headers: Offset,
    data: Offset,
    end: Offset,
    mark: Uint8Array = NONE,
    originTime?: number,
  ): number {
    const needed = channel.length + FIELD_OVERHEAD + HEADERS_OVERHEAD + (end - headers) + (replyEnd - replyStart) +
      mark.length + ORIGIN_TIME_BYTES;
    if (this.#used + needed > this.#bytes.length) this.#growBytes(this.#used + needed);
    const place = this.#count * MARKS;
    if (place + MARKS > this.#bounds.length) this.#growBounds();
    const bytes = this.#bytes;
    const bounds = this.#bounds;
    bounds[place] = this.#used;
    let at = writeField(bytes, this.#used, 2, channel, 0, channel.length);
    if (originTime !== undefined) at = writeOriginTime(bytes, at, originTime, end === headers);
    at = writeHeadersAndData(bytes, at, buffer, headers, data, end);
    bounds[place + 1] = at;
    if (mark.length > 0) at = copyBytes(mark, 0, mark.length, bytes, at);
    bounds[place + 2] = at;
    at = copyBytes(buffer, replyStart, replyEnd, bytes, at);
    bounds[place + 3] = bounds[place + 4] = at;
    this.#used = at;
    return this.#count++;
  }

  /** Makes room for `count` messages of streams with this size in all. Growing in steps would leave eight times as much garbage. */
  reservePlain(count: number, bytes: number): void {
    const needed = this.#used + bytes + count * (FIELD_OVERHEAD + HEADERS_OVERHEAD + ORIGIN_TIME_BYTES);
    if (needed > this.#bytes.length) this.#growBytes(needed);
  }

  /** Returns the batch as views, which are valid until {@link reset}. */
  packed(): PackedMessages {
    return {
      count: this.#count,
      bytes: this.#bytes.subarray(0, this.#used),
      bounds: this.#bounds.subarray(0, this.#count * MARKS),
    };
  }

  /** The bytes of its buffers. */
  get capacity(): number {
    return this.#bytes.length + this.#bounds.byteLength;
  }

  /** Begins a new batch; earlier views become invalid. */
  reset(): void {
    this.#used = 0;
    this.#count = 0;
    if (this.#bytes.length > KEPT_CAPACITY) this.#bytes = new Uint8Array(FIRST_CAPACITY);
  }

  #growBytes(needed: number): void {
    let capacity = this.#bytes.length;
    while (capacity < needed && capacity < DOUBLED_CAPACITY) capacity *= 2;
    if (capacity < needed) capacity = Math.max(needed, capacity + capacity / 8);
    const larger = new Uint8Array(capacity);
    larger.set(this.#bytes.subarray(0, this.#used));
    this.#bytes = larger;
  }

  #growBounds(): void {
    const larger = new Int32Array(this.#bounds.length * 2);
    larger.set(this.#bounds);
    this.#bounds = larger;
  }
}
