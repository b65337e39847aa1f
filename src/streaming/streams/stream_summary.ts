/**
 * A standalone server's summary of a stream up to some sequence: the subject index and the recent message ids. With it,
 * the next start need not read all messages. It may be older than the last shutdown.
 */
import { pieceOf, PieceReader, PiecesMissing } from "../../protocol/bytes/pieces.ts";
import { runAtOnce } from "../../protocol/steps.ts";
import type { Nanos, Sequence } from "../../protocol/units.ts";
import { indexOf, type Stream, type StreamChannel } from "../core/mod.ts";
import { written } from "./snapshot_pieces.ts";
import { IdsSnapshot, restoreIds, writeIds } from "./stream_snapshot.ts";
import { SubjectIndex } from "../contents/mod.ts";

/** A summary in another format is ignored. The value also detects a different byte order. */
const FORMAT = 1;
/** The same format, followed by a piece with the stream's schedules. */
const FORMAT_WITH_SCHEDULES = 2;

export interface StreamSummary {
  /** The last message that the summary covers, and its timestamp. */
  readonly last: Sequence;
  readonly time: Nanos;
  readonly index: SubjectIndex;
  readonly ids: Uint8Array;
  readonly schedules?: Uint8Array;
}

export function* summaryOf({ stream, last, lastTimestamp }: StreamChannel): Iterable<Uint8Array> {
  const schedules = stream.schedules?.size ? stream.schedules : undefined;
  const format = schedules === undefined ? FORMAT : FORMAT_WITH_SCHEDULES;
  yield pieceOf(Float64Array.of(format, last, Number(lastTimestamp / HALF), Number(lastTimestamp % HALF)));
  yield written(writeIds(stream.ids));
  yield* indexOf(stream).pieces();
  if (schedules !== undefined) yield schedules.serialize();
}

const HALF = 0x1_0000_0000n;

/** Returns `undefined` if the summary is incomplete or has another format. */
export function readSummary(pieces: Iterable<Uint8Array>): StreamSummary | undefined {
  const reader = new PieceReader(pieces);
  try {
    // Most streams have no summary, and an exception for each would slow the start.
    if (reader.isAtEnd) return undefined;
    const [format, last = 0, high = 0, low = 0] = reader.numbers();
    if (format !== FORMAT && format !== FORMAT_WITH_SCHEDULES) return undefined;
    const ids = reader.bytes();
    const index = new SubjectIndex();
    index.restore(reader);
    const schedules = format === FORMAT ? {} : { schedules: reader.bytes() };
    return { last, time: BigInt(high) * HALF + BigInt(low), index, ids, ...schedules };
  } catch (error) {
    if (error instanceof PiecesMissing) return undefined;
    throw error;
  } finally {
    reader.end();
  }
}

/** Takes over the summary's index, ids and schedules. */
export function resume(stream: Stream, summary: StreamSummary): void {
  const { ids, schedules } = stream;
  indexOf(stream).adopt(summary.index);
  if (summary.schedules !== undefined) schedules?.restore(summary.schedules);
  runAtOnce(restoreIds(ids, IdsSnapshot.decode(summary.ids)));
}
