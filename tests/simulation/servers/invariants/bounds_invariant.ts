/** The invariant that a node's traffic and memory stay within their limits. */
import type { RaftJournalStatus } from "../../../../src/raft/status.ts";
import { Violation } from "../../simulation.ts";
import type { ClusterBook } from "./cluster_book.ts";
import type { Cluster, ClusterInvariant } from "./cluster_invariant.ts";
import type { Host } from "../host.ts";
import type { WatchedEntry } from "./log_watch.ts";

/** The overhead of a message beyond its entries. */
const HEAD = 1024;

/** Checks replication windows, uncommitted entries, entries being applied, the cache and partial messages. */
export class BoundsAreKept implements ClusterInvariant {
  readonly name = "bounds";
  /** By host: its current write and that write's size. */
  readonly #writes = new Map<Host, { write: number; bytes: number }>();
  #largestWrite = 0;

  appended({ book }: Cluster, host: Host, { write, index }: WatchedEntry): void {
    const before = this.#writes.get(host);
    const bytes = (before?.write === write ? before.bytes : 0) + book.sizes[index]!;
    this.#writes.set(host, { write, bytes });
    this.#largestWrite = Math.max(this.#largestWrite, bytes);
  }

  looked({ limits, book, hosts }: Cluster, host: Host, status: RaftJournalStatus): void {
    const { peers, held, applied, durableIndex, lastIndex } = status;
    // The size of entries that are not written yet is unknown.
    if (lastIndex > host.log.lastIndex) return;
    const { largest } = book;
    const { appendBytes, windowMessages, windowBytes, uncommittedBytes, applyBytes, cacheBytes } = limits;
    const append = Math.max(appendBytes, largest);
    for (const peer of peers) {
      if (peer.messagesInFlight <= windowMessages && peer.bytesInFlight <= windowBytes + append) continue;
      throw new Violation(this.name, `${host.name} sent too much to ${peer.id}: ${JSON.stringify(peer)}`);
    }
    // A single proposal is accepted whatever its size, and admission does not count the leader's own entries and
    // reports.
    const uncommitted = Math.max(uncommittedBytes, this.#largestWrite) + largest;
    const applying = applyBytes + Math.max(applyBytes, largest);
    // Entries stay cached until they are durable locally and applied, and one incoming append may add to that.
    const needed = this.#bytesBehind(book, Math.min(applied, durableIndex), lastIndex);
    const cached = cacheBytes + needed + append;
    // One partial message per sender.
    const unfinished = hosts.size * (append + HEAD);
    const most = { uncommitted, applying, cached, unfinished };
    for (const what of ["uncommitted", "applying", "cached", "unfinished"] as const) {
      if (held[what] <= most[what]) continue;
      throw new Violation(
        this.name,
        `${host.name} holds ${held[what]} bytes of what is ${what}: ${most[what]} at most`,
      );
    }
  }

  #bytesBehind(book: ClusterBook, from: number, to: number): number {
    let bytes = 0;
    for (let i = from + 1; i <= to; i++) bytes += book.sizes[i] ?? 0;
    return bytes;
  }
}
