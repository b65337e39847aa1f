/**
 * What a server alone knows of a stream's messages up to one of them, in pieces, so that the next start need not read them all:
 * which are left, and the ids of the newest. It may be older than the last stop.
 */
import { pieceOf, PieceReader, PiecesMissing } from "../../protocol/pieces.ts";
import type { Nanos, Sequence } from "../../protocol/units.ts";
import type { Channel, Stream } from "../core/mod.ts";
import { IdsSnapshot, idsSnapshot, restoreIds } from "./stream_snapshot.ts";
import { SubjectIndex } from "../contents/mod.ts";

/** Others are not read. Also tells a machine that has its numbers the other way round. */
const FORMAT = 1;

export interface StreamSummary {
  /** The last message that it tells of, and when that was stored. */
  readonly last: Sequence;
  readonly time: Nanos;
  readonly index: SubjectIndex;
  readonly ids: Uint8Array;
}

export function* summaryOf({ stream, last, lastTimestamp }: Channel): Iterable<Uint8Array> {
  yield pieceOf(Float64Array.of(FORMAT, last, Number(lastTimestamp / HALF), Number(lastTimestamp % HALF)));
  yield IdsSnapshot.encode(idsSnapshot(stream!.ids));
  yield* stream!.index!.pieces();
}

const HALF = 0x1_0000_0000n;

/** `undefined`: it cannot be used. */
export function readSummary(pieces: Iterable<Uint8Array>): StreamSummary | undefined {
  const reader = new PieceReader(pieces);
  try {
    const [format, last = 0, high = 0, low = 0] = reader.numbers();
    if (format !== FORMAT) return undefined;
    const ids = reader.bytes();
    const index = new SubjectIndex();
    index.restore(reader);
    return { last, time: BigInt(high) * HALF + BigInt(low), index, ids };
  } catch (error) {
    if (error instanceof PiecesMissing) return undefined;
    throw error;
  } finally {
    reader.end();
  }
}

/** Takes over the summary's index and ids. */
export function resume({ index, ids }: Stream, summary: StreamSummary): void {
  index!.adopt(summary.index);
  restoreIds(ids, IdsSnapshot.decode(summary.ids));
}
