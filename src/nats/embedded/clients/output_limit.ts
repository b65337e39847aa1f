/**
 * Limits the output that waits for all clients together, because each of them may have `max_pending`. As it grows:
 *
 * 1. Equal payloads are held once.
 * 2. Stored messages are not read, and publishers are held back, until the clients that keep reading have caught up.
 * 3. At the limit, clients are closed. Those that have stopped reading come first.
 *
 * Invariant: fewer than eight clients, or any number that have stopped reading, delay nobody.
 */
import type { Millis } from "../../../protocol/units.ts";
import type { Client, ClientHost } from "./client.ts";

/** The sum is computed whenever new buffers have reached this fraction of the limit. */
const CHECK_DIVISOR = 16;
/** The shares of the limit at which the first two steps begin, and the most that one client counts for the second. */
const SHARING = 1 / 8, PAUSING = 1 / 2, ONE_CLIENT = 1 / 16;
/** A client whose write has taken this long has stopped reading. */
const STALLED: Millis = 2_000;
const POLL_INTERVAL: Millis = 10;

type Host = Pick<
  ClientHost,
  | "outputMemory"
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
  #pause: PromiseWithResolvers<void> | undefined;
  /** The reads that were admitted in this turn. Their output does not exist yet. */
  #admitted = 0;
  #nextTurn: Promise<void> | undefined;

  constructor(server: Host) {
    this.#server = server;
  }

  get #limit(): number {
    const { outputMemory, limits, memory } = this.#server;
    return Math.floor(memory.bufferShare * Math.max(outputMemory, limits.maxPending));
  }

  /** Called before output is added. It may close any client. */
  check(): void {
    const { slabs, turn } = this.#server;
    if (slabs.allocated + slabs.payloads.offered < this.#checkedAt) return;
    this.#review();
    const publisher = turn.source;
    // A connection to another server carries the messages of many.
    if (this.#pause !== undefined && this.#isClient(publisher)) publisher.heldBack = this.#pause.promise;
  }

  /** Returns a promise if a stored message of `bytes` must not be read now. The caller asks again after it. */
  wait(bytes: number): Promise<void> | undefined {
    if (this.#pause !== undefined) return this.#pause.promise;
    if (bytes === 0 || this.#checkedAt === Infinity) return undefined;
    if (this.#admitted > SHARING * this.#limit) {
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

  #isClient(source: object | undefined): source is Client {
    return source !== undefined && "id" in source && this.#server.sessions.get(source.id as number) === source;
  }

  #review(): void {
    const server = this.#server;
    const { slabs, slabs: { payloads } } = server;
    const limit = this.#limit;
    this.#checkedAt = limit / CHECK_DIVISOR;
    if (limit === Infinity) return;
    slabs.allocated = payloads.offered = 0;
    const lagging = [...server.sessions.values()].filter(({ outbox }) => outbox.pending > 0);
    const own = lagging.reduce((sum, { outbox }) => sum + outbox.memory, 0);
    const unshared = lagging.reduce((sum, { outbox }) => sum + Math.max(outbox.memory, outbox.pending), 0);
    payloads.isEnabled = unshared > SHARING * limit;
    // The sources of shared payloads are garbage, and so are the new buffers if little is pending.
    if (payloads.isEnabled || own * CHECK_DIVISOR <= 2 * limit) server.reclaimIfGrown();
    if (own + payloads.bytes > limit) this.#closeSlowest(lagging, own, limit);
    if (this.#pause !== undefined || !this.#isCrowded) return;
    this.#pause = Promise.withResolvers();
    this.#poll();
  }

  /** Whether the clients that keep reading have so much to read that nothing should be added. */
  get #isCrowded(): boolean {
    const { sessions, clock, slabs } = this.#server;
    const [limit, now] = [this.#limit, clock.now()];
    let [own, withShared] = [0, 0];
    for (const client of sessions.values()) {
      if (client.outbox.pending === 0 || isStalled(client, now)) continue;
      own += Math.min(client.outbox.memory, ONE_CLIENT * limit);
      withShared += Math.min(Math.max(client.outbox.memory, client.outbox.pending), ONE_CLIENT * limit);
    }
    return Math.min(own + slabs.payloads.bytes, withShared) >= PAUSING * limit;
  }

  #poll(): void {
    const { clock } = this.#server;
    clock.wakeAt(clock.now() + POLL_INTERVAL, () => {
      if (this.#isCrowded) return this.#poll();
      this.#pause?.resolve();
      this.#pause = undefined;
    });
  }

  /** `own` is the memory of their outboxes, without the shared payloads. */
  #closeSlowest(lagging: Client[], own: number, limit: number): void {
    const server = this.#server;
    const now = server.clock.now();
    server.violations.error(() => `more than ${limit} bytes wait for clients: closing the slowest`);
    lagging.sort((a, b) =>
      Number(isStalled(b, now)) - Number(isStalled(a, now)) || b.outbox.pending - a.outbox.pending
    );
    for (const client of lagging) {
      if (own + server.slabs.payloads.bytes <= limit) break;
      own -= client.outbox.memory;
      server.slowConsumer(client);
      client.close("Slow Consumer (Pending Bytes)");
    }
    server.options.reclaimMemory?.();
  }
}

function isStalled({ outbox: { writingSince } }: Client, now: Millis): boolean {
  return writingSince !== 0 && now - writingSince >= STALLED;
}
