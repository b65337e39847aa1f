/** Fetches a snapshot from a node that has it, in answers of bounded size; a transfer that was cut short goes on later. */
import type { Log } from "../../ports/log.ts";
import type { SnapshotMark } from "../core/mod.ts";
import type { BulkClient } from "./bulk_client.ts";
import { PartialSnapshot } from "./partial_snapshot.ts";
import { decodeSnapshot, type Snapshot, type Snapshots } from "./snapshots.ts";

export interface SnapshotTransferDependencies {
  readonly client: BulkClient;
  readonly snapshots: Pick<Snapshots, "files" | "directory">;
  readonly clusterId: string;
  readonly log: Log;
  stopped(): boolean;
}

const PIECE_BYTES = 512 * 1024;
/** A snapshot that is fetched is no larger: 1 GiB. */
const MAX_SNAPSHOT_BYTES = 1024 * 1024 * 1024;

export class SnapshotTransfer {
  readonly #parts: SnapshotTransferDependencies;
  /** What is here of the snapshot that is, or was, being fetched. */
  #partial: PartialSnapshot | undefined;

  constructor(parts: SnapshotTransferDependencies) {
    this.#parts = parts;
  }

  /** A snapshot's bytes, verified; `undefined` when no node has it any more. Goes on where an earlier call stopped. */
  async fetch(mark: SnapshotMark, from: string): Promise<Snapshot | undefined> {
    const { index, term } = mark;
    const { client, clusterId, log } = this.#parts;
    client.announced = mark;
    const partial = this.#partialOf(index, term);
    if (partial.size > 0) log.notice(`snapshot ${index}: going on at byte ${partial.size}`);
    for (const id of partial.isWhole ? [from] : [from, ...client.others.filter((id) => id !== from)]) {
      if (!await this.#complete(id, partial)) continue;
      try {
        const { mark: found, state } = decodeSnapshot(partial.bytes(), clusterId);
        if (found.index === index && found.term === term && found.identity === mark.identity) {
          return { mark: found, state };
        }
      } catch (error) {
        log.warn(
          `snapshot ${index} from node ${JSON.stringify(id)} is not sound: ${(error as Error).message}`,
        );
      }
      partial.restart();
      return undefined;
    }
    return undefined;
  }

  /** It is here, and its file beside the others: what was kept of its transfer is not needed any more. */
  finish(): void {
    this.#partial?.close();
    this.#partial = undefined;
  }

  #partialOf(index: number, term: number): PartialSnapshot {
    if (this.#partial?.index === index && this.#partial.term === term) return this.#partial;
    this.#partial?.close();
    const { files, directory } = this.#parts.snapshots;
    return this.#partial = new PartialSnapshot(files, directory, index, term);
  }

  /** Whether the rest could be had from this node. */
  async #complete(id: string, partial: PartialSnapshot): Promise<boolean> {
    const { index, term } = partial;
    for (let failures = 0; failures < 3 && !this.#parts.stopped() && !partial.isWhole;) {
      const body = await this.#parts.client.ask(id, {
        what: "snapshot",
        index,
        term,
        offset: partial.size,
        max: PIECE_BYTES,
      });
      if (typeof body === "string") return false;
      if (body === undefined) {
        failures++;
        continue;
      }
      failures = 0;
      const total = body.number();
      const piece = body.rest();
      if (total > MAX_SNAPSHOT_BYTES || (piece.length === 0 && partial.size < total)) return false;
      partial.add(total, piece);
    }
    return partial.isWhole;
  }
}
