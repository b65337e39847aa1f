/** Encrypts a stream's summary, which lists its subjects and message IDs, piece by piece. */
import type { MessageSummary } from "../../ports/store.ts";
import { SealBroken, type Sealer } from "./sealer.ts";

export function encryptedSummary(inner: MessageSummary, sealer: () => Sealer): MessageSummary {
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
