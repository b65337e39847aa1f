/**
 * The indexed streams of the backups in progress, as they were when each backup began. A stream stays pinned until its
 * backup reports it as copied, so streams may be read in any order. Only this leader knows the snapshots. Without its
 * snapshot a backup reads the messages that are left.
 */
import type { Cancel } from "../../ports/clock.ts";
import type { Millis } from "../../protocol/units.ts";
import type { Channel } from "../../streaming/mod.ts";
import { type PinnedStream, pinStream } from "../replica/mod.ts";
import type { AdminDependencies } from "./dependencies.ts";

/** A further backup ends the snapshot that was used least recently. */
const SNAPSHOTS_MAX = 8;
const IDLE_TIMEOUT: Millis = 60_000;

interface Snapshot {
  readonly streams: Map<string, PinnedStream>;
  cancelTimer?: Cancel;
}

export class BackupSnapshots {
  readonly #deps: Pick<AdminDependencies, "recorder" | "clock" | "nuid">;
  /** By id, least recently used first. */
  readonly #snapshots = new Map<string, Snapshot>();

  constructor(deps: Pick<AdminDependencies, "recorder" | "clock" | "nuid">) {
    this.#deps = deps;
  }

  /** Pins the indexed streams in these channels, and returns the snapshot's id. */
  take(channels: readonly Channel[]): string {
    const { recorder, nuid } = this.#deps;
    const [oldest] = this.#snapshots.keys();
    if (oldest !== undefined && this.#snapshots.size >= SNAPSHOTS_MAX) this.release(oldest);
    const id = nuid.next();
    this.#keep(id, { streams: new Map(channels.map((channel) => [channel.name, pinStream(recorder, channel)])) });
    return id;
  }

  /** Returns the stream as it was, and releases the streams in the channels `copied`. */
  use(id: string, channel: Channel, copied: readonly string[]): PinnedStream | undefined {
    const snapshot = this.#snapshots.get(id);
    if (snapshot === undefined) return undefined;
    this.#keep(id, snapshot);
    for (const name of copied) snapshot.streams.get(name)?.pin.release();
    const pinned = snapshot.streams.get(channel.name);
    return pinned?.channel === channel ? pinned : undefined;
  }

  release(id: string): void {
    const snapshot = this.#snapshots.get(id);
    this.#snapshots.delete(id);
    snapshot?.cancelTimer?.();
    for (const { pin } of snapshot?.streams.values() ?? []) pin.release();
  }

  releaseAll(): void {
    for (const id of this.#snapshots.keys()) this.release(id);
  }

  #keep(id: string, snapshot: Snapshot): void {
    const { clock } = this.#deps;
    snapshot.cancelTimer?.();
    snapshot.cancelTimer = clock.wakeAt(clock.now() + IDLE_TIMEOUT, () => this.release(id));
    this.#snapshots.delete(id);
    this.#snapshots.set(id, snapshot);
  }
}
