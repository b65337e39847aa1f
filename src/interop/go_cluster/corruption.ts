/** The error for a corrupt file of a Go node. */
import type { Offset } from "../../protocol/units.ts";

/** A file of a Go node is unusable. The message names the file, the position and the remedy. */
export class GoFileCorrupt extends Error {
  override readonly name = "GoFileCorrupt";
  constructor(readonly path: string, readonly at: Offset, readonly problem: string, remedy = REFILL) {
    super(`${path} cannot be read at offset ${at}: ${problem}. ${remedy}`);
  }
}

const REFILL =
  "Move this node's store directory and cluster log path away: started again, it gets everything from the other nodes.";
