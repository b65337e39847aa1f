/**
 * The message log of an indexed stream, which compresses on append while the stream asks for that. Every record says
 * whether it is compressed, so the setting can change at any time and can differ between nodes. Readers, other nodes and
 * backups see only original messages. `bytes` and `footprint` count what is stored.
 */
import {
  type ChannelStore,
  type CompactionRequest,
  type MessageLog,
  type MessageSummary,
  MessagesUnreadable,
  type MessageVisitor,
  type RecoveredState,
} from "../../ports/store.ts";
import { WrappedLog } from "../../ports/wrapped_log.ts";
import { compressFields, decompressMessage, isCompressed } from "../../protocol/messages/compressed_message.ts";
import { STREAM_CHANNEL_PREFIX } from "../../protocol/jetstream/core.ts";
import { type Awaitable, isLater, type Nanos, type Offset, type Sequence } from "../../protocol/units.ts";
import { Malformed } from "../../protocol/bytes/varint.ts";
import { channelLabel } from "../../protocol/channel_labels.ts";

/** STAN channels are left alone, because the Go server must be able to read their files. */
export function withCompression(store: ChannelStore): ChannelStore {
  const { name, messages, subscriptions, notes: metadata } = store;
  if (!name.startsWith(STREAM_CHANNEL_PREFIX)) return store;
  return { name, messages: new CompressedLog(name, messages), subscriptions, ...(metadata && { notes: metadata }) };
}

/** As {@link withCompression}, for every recovered channel. */
export function recoveredWithCompression(state: RecoveredState | undefined): RecoveredState | undefined {
  if (state === undefined) return undefined;
  const channels = [...state.channels].map(([name, each]) =>
    [name, { ...each, store: withCompression(each.store) }] as const
  );
  return { ...state, channels: new Map(channels) };
}

export class CompressedLog extends WrappedLog implements MessageLog {
  /** Whether new messages are compressed. */
  compresses = false;
  readonly summary?: MessageSummary;
  readonly compact?: (request: CompactionRequest) => Awaitable<boolean>;
  readonly wasCompacted?: (sequence: Sequence) => boolean;
  readonly skipRemoved?: (sequence: Sequence) => Awaitable<boolean>;
  readonly #channel: string;

  constructor(channel: string, inner: MessageLog) {
    super(inner);
    this.#channel = channel;
    if (inner.summary !== undefined) this.summary = inner.summary;
    if ((inner.compact ?? inner.squeeze) !== undefined) this.compact = (request) => this.compactInner(request);
    if (inner.wasCompacted !== undefined) this.wasCompacted = (sequence) => inner.wasCompacted!(sequence);
    if (inner.skipRemoved !== undefined) this.skipRemoved = (sequence) => inner.skipRemoved!(sequence);
  }

  append(sequence: Sequence, timestamp: Nanos, fields: Uint8Array, start: Offset, end: Offset): void {
    // Only a forged backup can have the mark. Such a message is wrapped, so that it too is read back unchanged.
    const hasMark = isCompressed(fields, start, end);
    const stored = this.compresses || hasMark ? compressFields(fields, start, end, hasMark) : undefined;
    if (stored === undefined) this.inner.append(sequence, timestamp, fields, start, end);
    else this.inner.append(sequence, timestamp, stored, 0, stored.length);
  }

  /** The corrupt record may have either form. The store accepts the one that has its length. */
  mend(sequence: Sequence, timestamp: Nanos, fields: Uint8Array, start: Offset, end: Offset): boolean {
    const hasMark = isCompressed(fields, start, end);
    const forms = [compressFields(fields, start, end, hasMark), hasMark ? undefined : fields.subarray(start, end)];
    return forms.some((form) => form !== undefined && this.inner.mend?.(sequence, timestamp, form, 0, form.length));
  }

  /** `maxBytes` limits the original bytes, because callers size their replies by it. */
  read(from: Sequence, to: Sequence, maxBytes: number, visit: MessageVisitor): Awaitable<Sequence> {
    let visited = 0;
    let stoppedAt: Sequence | undefined;
    let failure: Malformed | undefined;
    const next = this.inner.read(from, to, maxBytes, (sequence, buffer, start, end) => {
      if (isCompressed(buffer, start, end)) {
        try {
          buffer = decompressMessage(buffer, start, end);
          [start, end] = [0, buffer.length];
        } catch (error) {
          if (!(error instanceof Malformed)) throw error;
          failure = error;
        }
      }
      if (failure !== undefined || (visited > 0 && visited + end - start > maxBytes)) {
        stoppedAt = sequence;
        return false;
      }
      visited += end - start;
      return visit(sequence, buffer, start, end);
    });
    const finish = (reached: Sequence) => {
      if (failure === undefined || visited > 0) return stoppedAt ?? reached;
      const problem = `${failure.message} (${channelLabel(this.#channel)}, message ${stoppedAt})`;
      throw new MessagesUnreadable(stoppedAt!, stoppedAt!, problem, { cause: failure });
    };
    return isLater(next) ? next.then(finish) : finish(next);
  }
}
