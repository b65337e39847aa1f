/**
 * Limits the output that waits for all clients together, because each of them may have `max_pending`. As it grows:
 *
 * 1. Equal payloads are held once.
 * 2. Stored messages are not read, and publishers are held back, until the clients that keep reading have caught up.
 * 3. At the limit, clients that have stopped reading are closed.
 * 4. Output that cannot be held back, such as a route's, closes reading clients too, but not below `max_pending`.
 *
 * Invariant: clients that have stopped reading delay nobody, and neither do fewer than eight that are below the limit.
 */
import type { Millis } from "../../../protocol/units.ts";
import type { Client, ClientHost } from "./client.ts";

/** The sum is computed whenever new buffers have reached this fraction of the limit. */
const CHECK_DIVISOR = 16;
/** The shares of the limit at which the first two steps begin, and the most that one client counts for the second. */
const SHARING = 1 / 8, PAUSING = 1 / 2, ONE_CLIENT = 1 / 16;
/** The share of the budget's pool that `max_pending` can claim. The rest is for input, read caches and garbage. */
const POOL_SHARE = 1 / 2;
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

  /** The bytes that may wait for all clients together. */
  get limit(): number {
    const { limits, memory } = this.#server;
    return this.#limitWith(Math.min(limits.maxPending, POOL_SHARE * memory.pool));
  }

  #limitWith(least: number): number {
    const { outputMemory, memory } = this.#server;
    return Math.floor(memory.bufferShare * Math.max(outputMemory, least));
  }

  /** Called before output is added. It may close any client. */
  check(): void {
    if (!this.#isReviewDue) return;
    this.#review();
    const publisher = this.#server.turn.source;
    // A connection to another server carries the messages of many.
    if (this.#pause !== undefined && this.#isClient(publisher)) publisher.heldBack = this.#pause.promise;
  }

  /** Returns a promise while nothing should be added. It may close any client. */
  crowded(): Promise<void> | undefined {
    if (this.#pause === undefined && this.#isReviewDue) this.#review();
    return this.#pause?.promise;
  }

  /** For a reader that paces itself: returns a promise if `bytes` must not be read now. The caller asks again after it. */
  wait(bytes: number): Promise<void> | undefined {
    if (this.#pause !== undefined) return this.#pause.promise;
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
    const [limit, now] = [this.limit, clock.now()];
    const held = (mostOfOne: number): number => {
      let [own, withShared] = [0, 0];
      for (const { outbox } of sessions.values()) {
        if (outbox.pending === 0 || outbox.isStalled(now)) continue;
        own += Math.min(outbox.memory, mostOfOne);
        withShared += Math.min(Math.max(outbox.memory, outbox.pending), mostOfOne);
      }
      return Math.min(own + slabs.payloads.bytes, withShared);
    };
    const all = held(Infinity);
    return all >= limit || (all >= PAUSING * limit && held(ONE_CLIENT * limit) >= PAUSING * limit);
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
    const forReaders = this.#limitWith(server.limits.maxPending);
    const isStalled = ({ outbox }: Client): boolean => outbox.isStalled(now);
    lagging.sort((a, b) => Number(isStalled(b)) - Number(isStalled(a)) || b.outbox.pending - a.outbox.pending);
    for (const client of lagging) {
      const most = isStalled(client) ? limit : forReaders;
      if (own + server.slabs.payloads.bytes <= most) break;
      server.violations.error(() => `more than ${most} bytes wait for clients: closing the slowest`);
      own -= client.outbox.memory;
      server.slowConsumer(client);
      client.close("Slow Consumer (Pending Bytes)");
    }
    if (lagging[0]?.closed) server.options.reclaimMemory?.();
  }
}
