/**
 * Limits the output that waits for all clients together, because each of them may have `max_pending`. As it grows:
 *
 * 1. Equal payloads are held once.
 * 2. Stored messages are not read, and publishers are held back, until the clients that keep reading have caught up.
 * 3. Stored messages are not read until the output of all clients has shrunk. Those that have long stopped reading are closed.
 * 4. Published messages cannot wait that long, so at the limit all clients that have stopped reading are closed.
 * 5. Output that cannot be held back for long, such as a route's, closes reading clients too, but not below `max_pending`.
 *
 * Invariant: fewer than eight clients, or any number that have stopped reading, delay no publisher.
 */
import type { Cancel } from "../../../ports/clock.ts";
import type { Millis } from "../../../protocol/units.ts";
import { LARGE_SLAB, readyInTime, STALLED } from "../output/mod.ts";
import type { Client, ClientHost } from "./client.ts";

/** The sum is computed whenever new buffers have reached this fraction of the limit. */
const CHECK_DIVISOR = 16;
/** The shares of the limit at which the first three steps begin, and the most that one client counts for the second. */
const SHARING = 1 / 8, PAUSING = 1 / 2, FULL = 3 / 4, ONE_CLIENT = 1 / 16;
/** A socket takes more only when a third of its buffer is free, so one write to a slow reader can take seconds. */
const LONG_STALLED: Millis = 5_000;
/** Output that the ledger knows of is summed again after this time, because nothing reports that it has drained. */
const RECORD_INTERVAL: Millis = 100;
const POLL_INTERVAL: Millis = 10;
/** The buffers of a fan-out are freed this long after it. */
const REUSE_TIME: Millis = 1_000;
/** A connection to another server carries the messages of many, and Raft's, so it waits only this long after each review. */
const PEER_TIMEOUT: Millis = 100;
/**
 * The runtime completes only about a hundred writes in a turn of the event loop. Input waits for this many turns after each
 * review, or a busy server would take clients for stalled whose sockets are empty. Turns without writes take no time.
 */
const WRITE_TURNS = 32, MANY_WRITES = 64;

type Host = Pick<
  ClientHost,
  | "peerOutput"
  | "limits"
  | "memory"
  | "slabs"
  | "sessions"
  | "clock"
  | "turn"
  | "violations"
  | "options"
  | "slowConsumer"
  | "reclaimIfGrown"
>;

export class OutputLimit {
  readonly #server: Host;
  /** The new buffers at which the next check is due. */
  #checkedAt = 0;
  /** Set while producers wait. */
  #pause: Promise<void> | undefined;
  #isFull = false;
  /** Whether the last review found much output, for more clients than one turn serves. */
  #hasManyWrites = false;
  /** Set while the buffers of a fan-out are kept for reuse. */
  #cancelReuse: Cancel | undefined;
  /** Set while reads wait because the output is full. */
  #whileFull: Promise<void> | undefined;
  /** The reads that were admitted in this turn. Their output does not exist yet. */
  #admitted = 0;
  #nextTurn: Promise<void> | undefined;
  #isRecording = false;

  constructor(server: Host) {
    this.#server = server;
  }

  /** The bytes that may wait for all clients together. */
  get limit(): number {
    return this.#server.memory.buffers.output.limit;
  }

  /** Set while publishers must wait. */
  get pause(): Promise<void> | undefined {
    return this.#pause;
  }

  get arePeersCrowded(): boolean {
    return this.#server.peerOutput.isCrowded;
  }

  /** Reading clients are closed only above this. `max_pending` shrinks only as the lasting holders grow. */
  get #readersLimit(): number {
    const { limits, memory } = this.#server;
    return Math.max(this.limit, Math.floor(limits.maxPending * memory.roomForBuffers / memory.pool));
  }

  /** Records the output in the ledger, until it has drained. */
  #record(): void {
    const { memory: { buffers: { output } }, slabs, clock } = this.#server;
    output.add(this.#lagging().reduce((sum, { outbox }) => sum + outbox.memory, slabs.payloads.bytes) - output.bytes);
    if (this.#isRecording || output.bytes === 0) return;
    this.#isRecording = true;
    clock.wakeAt(clock.now() + RECORD_INTERVAL, () => {
      this.#isRecording = false;
      this.#record();
    });
  }

  /** Called before output is added. It may close any client. */
  check(): void {
    const isReviewDue = this.#isReviewDue;
    if (isReviewDue) this.#review();
    else if (!this.#isFull) return;
    const publisher = this.#server.turn.source;
    if (this.#pause !== undefined && this.#isClient(publisher)) publisher.holdNextFrame(this.#pause);
    else if (isReviewDue && (this.#hasManyWrites || this.#pause !== undefined)) {
      publisher?.holdNextFrame(this.#afterWrites());
    }
  }

  /** Resolves when the sockets have had their turns, and a pause has ended or lasted as long as a peer waits. */
  async #afterWrites(): Promise<void> {
    const { clock } = this.#server;
    for (let i = 0; i < WRITE_TURNS; i++) await new Promise<void>((resolve) => clock.soon(resolve));
    if (this.#pause !== undefined) await readyInTime(this.#pause, clock, PEER_TIMEOUT);
  }

  /** Returns a promise while no stored message should be read. It may close any client. */
  crowded(): Promise<void> | undefined {
    // During a pause the review is left to publishers, which it holds back.
    if (this.#pause === undefined && this.#isReviewDue) this.#review();
    if (this.#pause !== undefined || !this.#isFull) return this.#pause;
    return this.#whileFull ??= this.#poll(() => {
      const most = Math.floor(FULL * this.limit);
      this.#isFull = this.#closeSlowest(this.#lagging(), most, LONG_STALLED) > most;
      if (!this.#isFull) this.#whileFull = undefined;
      return !this.#isFull;
    });
  }

  /** For a reader that paces itself: returns a promise if `bytes` must not be read now. The caller asks again after it. */
  wait(bytes: number): Promise<void> | undefined {
    const crowded = this.crowded();
    if (crowded !== undefined) return crowded;
    if (bytes === 0 || this.#checkedAt === Infinity) return undefined;
    if (this.#admitted > SHARING * this.limit) {
      return this.#nextTurn ??= new Promise((resolve) => {
        const { clock } = this.#server;
        clock.wakeAt(clock.now() + 1, () => {
          [this.#admitted, this.#nextTurn] = [0, undefined];
          resolve();
        });
      });
    }
    this.#admitted += bytes;
  }

  get #isReviewDue(): boolean {
    const { slabs } = this.#server;
    return slabs.allocated + slabs.payloads.offered >= this.#checkedAt;
  }

  #isClient(source: object | undefined): source is Client {
    return source !== undefined && "id" in source && this.#server.sessions.get(source.id as number) === source;
  }

  #review(): void {
    const server = this.#server;
    const { slabs, slabs: { payloads } } = server;
    const { limit } = this;
    this.#checkedAt = limit / CHECK_DIVISOR;
    if (limit === Infinity) return;
    slabs.allocated = payloads.offered = 0;
    const lagging = this.#lagging();
    const own = lagging.reduce((sum, { outbox }) => sum + outbox.memory, 0);
    const unshared = lagging.reduce((sum, { outbox }) => sum + Math.max(outbox.memory, outbox.pending), 0);
    payloads.isEnabled = unshared > SHARING * limit;
    this.#hasManyWrites = payloads.isEnabled && lagging.length >= MANY_WRITES;
    this.#reuseBuffers(own + payloads.bytes);
    // The sources of shared payloads are garbage, and so are the new buffers if little is pending.
    if (payloads.isEnabled || own * CHECK_DIVISOR <= 2 * limit) server.reclaimIfGrown();
    this.#closeSlowest(lagging, limit, STALLED);
    this.#isFull = this.#closeSlowest(lagging, this.#readersLimit, 0) > FULL * limit;
    this.#record();
    if (this.#pause !== undefined || !this.#isCrowded) return;
    this.#pause = this.#poll(() => {
      if (!this.#isCrowded) this.#pause = undefined;
      return this.#pause === undefined;
    });
  }

  /** If every client can have a large buffer, a fan-out reuses them within the room that the `held` bytes leave. */
  #reuseBuffers(held: number): void {
    const { slabs, sessions, clock } = this.#server;
    const { limit } = this;
    if (this.#hasManyWrites) {
      this.#cancelReuse?.();
      this.#cancelReuse = clock.wakeAt(clock.now() + REUSE_TIME, () => {
        this.#cancelReuse = undefined;
        slabs.keepSpare(0);
      });
    }
    const isReusing = this.#cancelReuse !== undefined && sessions.size * LARGE_SLAB < PAUSING * limit;
    slabs.keepSpare(isReusing ? Math.max(0, FULL * limit - held) : 0);
  }

  /** Whether the clients that keep reading have so much to read that nothing should be added. */
  get #isCrowded(): boolean {
    const { sessions, clock, slabs } = this.#server;
    const [limit, now] = [this.limit, clock.now()];
    let [own, withShared] = [0, 0];
    for (const { outbox } of sessions.values()) {
      if (outbox.pending === 0 || outbox.isStalled(now)) continue;
      own += Math.min(outbox.memory, ONE_CLIENT * limit);
      withShared += Math.min(Math.max(outbox.memory, outbox.pending), ONE_CLIENT * limit);
    }
    return Math.min(own + slabs.payloads.bytes, withShared) >= PAUSING * limit;
  }

  /** Resolves once `isOver`, which is asked at intervals. */
  #poll(isOver: () => boolean): Promise<void> {
    const { clock } = this.#server;
    return new Promise((resolve) => {
      const ask = () => clock.wakeAt(clock.now() + POLL_INTERVAL, () => isOver() ? resolve() : void ask());
      ask();
    });
  }

  #lagging(): Client[] {
    return [...this.#server.sessions.values()].filter(({ outbox }) => outbox.pending > 0);
  }

  /** Closes clients whose write has taken `stalledFor`, until `most` bytes are left. Returns the bytes that are left. */
  #closeSlowest(lagging: readonly Client[], most: number, stalledFor: Millis): number {
    const server = this.#server;
    const { payloads } = server.slabs;
    let own = lagging.reduce((sum, { outbox }) => sum + outbox.memory, 0);
    if (own + payloads.bytes <= most) return own + payloads.bytes;
    const now = server.clock.now();
    const slowest = lagging.filter(({ closed, outbox }) => !closed && outbox.writeTime(now) >= stalledFor)
      .sort((a, b) => b.outbox.pending - a.outbox.pending);
    if (slowest.length === 0) return own + payloads.bytes;
    server.violations.error(() => `more than ${most} bytes wait for clients: closing the slowest`);
    for (const client of slowest) {
      if (own + payloads.bytes <= most) break;
      own -= client.outbox.memory;
      server.slowConsumer(client);
      client.close("Slow Consumer (Pending Bytes)");
    }
    server.options.reclaimMemory?.();
    return own + payloads.bytes;
  }
}
