/** Fetches a snapshot from another node in bounded chunks. An interrupted transfer is resumed. */
import type { Log } from "../../ports/log.ts";
import type { SnapshotMark } from "../core/mod.ts";
import type { BulkClient } from "./bulk_client.ts";
import { PartialSnapshot, removePartials } from "./partial_snapshot.ts";
import { decodeSnapshotInSteps, type Pause, type Snapshot } from "./snapshot_format.ts";
import type { Snapshots } from "./snapshots.ts";

export interface SnapshotTransferDependencies {
  readonly client: BulkClient;
  readonly snapshots: Pick<Snapshots, "files" | "directory">;
  readonly clusterId: string;
  readonly log: Log;
  stopped(): boolean;
}

const PIECE_BYTES = 512 * 1024;
const MAX_SNAPSHOT_BYTES = 1024 * 1024 * 1024;

export class SnapshotTransfer {
  readonly #deps: SnapshotTransferDependencies;
  /** The fetched part of the current or last snapshot. */
  #partial: PartialSnapshot | undefined;

  constructor(deps: SnapshotTransferDependencies) {
    this.#deps = deps;
  }

  /** Returns the verified snapshot, or `undefined` if no node has it any more. Resumes an earlier attempt. */
  async fetch(mark: SnapshotMark, from: string, pause: Pause): Promise<Snapshot | undefined> {
    const { index, term } = mark;
    const { client, clusterId, log } = this.#deps;
    client.announced = mark;
    const partial = this.#partialOf(index, term);
    if (partial.size > 0) log.notice(`snapshot ${index}: resuming at byte ${partial.size}`);
    for (const id of partial.isWhole ? [from] : [from, ...client.others.filter((id) => id !== from)]) {
      if (!await this.#complete(id, partial)) continue;
      try {
        const { mark: found, state } = await decodeSnapshotInSteps(partial.bytes(), clusterId, pause);
        if (found.index === index && found.term === term && found.identity === mark.identity) {
          return { mark: found, state };
        }
      } catch (error) {
        log.warn(
          `snapshot ${index} from node ${JSON.stringify(id)} is corrupt: ${(error as Error).message}`,
        );
      }
      partial.restart();
      return undefined;
    }
    return undefined;
  }

  /** Releases the transfer's state once the snapshot is installed. */
  finish(): void {
    this.#partial?.close();
    this.#partial = undefined;
  }

  /** As {@link finish}, and frees the space of the file, which only a restart would need. Throws FileFailed. */
  discard(): void {
    this.finish();
    const { files, directory } = this.#deps.snapshots;
    removePartials(files, directory);
  }

  #partialOf(index: number, term: number): PartialSnapshot {
    if (this.#partial?.index === index && this.#partial.term === term) return this.#partial;
    this.#partial?.close();
    const { files, directory } = this.#deps.snapshots;
    return this.#partial = new PartialSnapshot(files, directory, index, term);
  }

  /** Fetches the rest from this node. Returns whether the snapshot is complete. */
  async #complete(id: string, partial: PartialSnapshot): Promise<boolean> {
    const { index, term } = partial;
    for (let failures = 0; failures < 3 && !this.#deps.stopped() && !partial.isWhole;) {
      const body = await this.#deps.client.ask(id, {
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
