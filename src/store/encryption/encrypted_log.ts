/** A channel's message log that encrypts on append and decrypts on read. */
import {
  type CompactionRequest,
  type MessageLog,
  type MessageSummary,
  MessagesUnreadable,
  type MessageVisitor,
  StoreFailed,
} from "../../ports/store.ts";
import { WrappedLog } from "../../ports/wrapped_log.ts";
import { type Awaitable, isLater, type Nanos, type Offset, type Sequence } from "../../protocol/units.ts";
import { Malformed } from "../../protocol/bytes/varint.ts";
import type { MessageCipher } from "./message_cipher.ts";
import { SealBroken, type Sealer } from "./sealer.ts";
import { channelLabel } from "../../protocol/channel_labels.ts";

const SCAN_BYTES = 1 << 20;

export class EncryptedLog extends WrappedLog implements MessageLog {
  readonly summary?: MessageSummary;
  readonly #channel: string;
  readonly #cipher: MessageCipher;

  constructor(channel: string, inner: MessageLog, cipher: MessageCipher) {
    super(inner);
    this.#channel = channel;
    this.#cipher = cipher;
    if (inner.summary !== undefined) this.summary = encryptedSummary(inner.summary, () => cipher.streamSealer);
  }

  append(sequence: Sequence, timestamp: Nanos, fields: Uint8Array, start: Offset, end: Offset): void {
    if (sequence <= this.inner.last) return;
    const length = this.#cipher.seal(fields, start, end);
    if (length === undefined) this.inner.append(sequence, timestamp, fields, start, end);
    else this.inner.append(sequence, timestamp, this.#cipher.scratch, 0, length);
  }

  /** A repair must have the length of the corrupt record, which may be from a release that left subjects readable. */
  mend(sequence: Sequence, timestamp: Nanos, fields: Uint8Array, start: Offset, end: Offset): boolean {
    return [false, true].some((keepsSubject) => {
      const length = this.#cipher.seal(fields, start, end, keepsSubject);
      return length === undefined
        ? this.inner.mend?.(sequence, timestamp, fields, start, end)
        : this.inner.mend?.(sequence, timestamp, this.#cipher.scratch, 0, length);
    });
  }

  read(from: Sequence, to: Sequence, maxBytes: number, visit: MessageVisitor): Awaitable<Sequence> {
    let visited = 0;
    let failure: { readonly sequence: Sequence; readonly error: StoreFailed } | undefined;
    const next = this.inner.read(from, to, maxBytes, (sequence, buffer, start, end) => {
      try {
        const length = this.#cipher.open(buffer, start, end);
        visited++;
        return length === undefined
          ? visit(sequence, buffer, start, end)
          : visit(sequence, this.#cipher.scratch, 0, length);
      } catch (error) {
        if (!(error instanceof SealBroken || error instanceof Malformed)) throw error;
        failure = { sequence, error: this.#unreadable(sequence, error) };
        return false;
      }
    });
    const finish = (stoppedAt: Sequence) => {
      if (failure === undefined) return stoppedAt;
      if (visited === 0) throw failure.error;
      return failure.sequence;
    };
    return isLater(next) ? next.then(finish) : finish(next);
  }

  #unreadable(sequence: Sequence, error: SealBroken | Malformed): MessagesUnreadable {
    const problem = `${error.message} (${channelLabel(this.#channel)}, message ${sequence})`;
    return new MessagesUnreadable(sequence, sequence, problem, { cause: error });
  }

  /** Tries to decrypt one message. A SealBroken means that the key does not fit. */
  async tryKey(sequence: Sequence): Promise<"opened" | "plain" | "unreadable" | SealBroken> {
    let result: "opened" | "plain" | "unreadable" | SealBroken = "unreadable";
    try {
      await this.inner.read(sequence, sequence, 0, (_sequence, buffer, start, end) => {
        result = this.#cipher.open(buffer, start, end) === undefined ? "plain" : "opened";
        return true;
      });
    } catch (error) {
      if (error instanceof SealBroken) return error;
      if (!(error instanceof StoreFailed || error instanceof Malformed)) throw error;
    }
    return result;
  }

  /** Whether the newest message that either key decrypts needs the previous key. Rejects with StoreFailed. */
  async endsWithPreviousKey(): Promise<boolean> {
    let isPrevious: boolean | undefined;
    const visit: MessageVisitor = (_sequence, buffer, start, end) => {
      try {
        if (this.#cipher.open(buffer, start, end) !== undefined) isPrevious = this.#cipher.usedPreviousKey;
      } catch (error) {
        // A plain payload can look sealed.
        if (!(error instanceof SealBroken || error instanceof Malformed)) throw error;
      }
      return true;
    };
    const { first, last, count } = this.inner;
    for (let to = last, span = 1; count > 0 && to >= first && isPrevious === undefined; to -= span, span *= 2) {
      for (let next = Math.max(first, to - span + 1); next <= to;) {
        try {
          next = Math.max(next + 1, await this.inner.read(next, to, SCAN_BYTES, visit));
        } catch (error) {
          if (!(error instanceof MessagesUnreadable) || error.mayPass) throw error;
          next = Math.max(next, error.to) + 1;
        }
      }
    }
    return isPrevious === true;
  }

  compact(request: CompactionRequest): Awaitable<boolean> {
    return this.compactInner(request);
  }
  wasCompacted(sequence: Sequence): boolean {
    return this.inner.wasCompacted?.(sequence) ?? false;
  }
  skipRemoved(sequence: Sequence): Awaitable<boolean> {
    return this.inner.skipRemoved?.(sequence) ?? false;
  }
}

/** Encrypts a stream's summary, which lists its subjects and message IDs, piece by piece. */
function encryptedSummary(inner: MessageSummary, sealer: () => Sealer): MessageSummary {
  function* sealed(pieces: Iterable<Uint8Array>): Iterable<Uint8Array> {
    for (const piece of pieces) yield sealer().sealed(piece);
  }
  return {
    write: (pieces) => inner.write(sealed(pieces)),
    *read() {
      try {
        // Readers view a piece as numbers, so each needs an aligned buffer of its own.
        for (const piece of inner.read()) yield new Uint8Array(sealer().open(piece, 0, piece.length));
      } catch (error) {
        if (!(error instanceof SealBroken)) throw error;
        // The summary is corrupt, or was written in plain text before encryption was enabled.
        inner.remove();
      }
    },
    remove: () => inner.remove(),
  };
}
