/**
 * Buffers a follower's most recent STAN connect, subscribe, unsubscribe and close requests. As the next leader, it
 * executes those that its predecessor did not, and replies again to those that it did.
 */
import type { Clock } from "../../ports/clock.ts";
import type { Inbound } from "../../ports/message_bus.ts";
import { stanKey } from "../../protocol/request_keys.ts";
import type { Millis } from "../../protocol/units.ts";
import type { RecentRequests } from "../replica/mod.ts";
import { ARRIVAL_SKEW, copyOf, type RequestLedger } from "../publish/mod.ts";
import type { ClientRequest } from "../stan/mod.ts";

/** Older requests are not replayed. Clients wait two seconds, and the reply takes time too. */
const AGE_MAX: Millis = 1_500;
const REQUESTS_MAX = 10_000;
const BYTES_MAX = 8 * 1024 * 1024;

interface Held {
  readonly request: ClientRequest;
  readonly message: Inbound;
  readonly at: Millis;
  readonly known: ReturnType<ClientRequest["known"]>;
  /** The client's connection when the request arrived, as far as this node knew. */
  readonly connection: unknown;
}

export class StanReplay {
  readonly #clock: Clock;
  readonly #recent: RecentRequests;
  readonly #ledger: RequestLedger;
  /** Returns a client's current connection, or `undefined`. */
  readonly #connectionOf: (clientId: string) => unknown;
  #held: Held[] = [];
  #bytes = 0;

  constructor(
    deps: {
      clock: Clock;
      recent: RecentRequests;
      ledger: RequestLedger;
      connectionOf(clientId: string): unknown;
    },
  ) {
    this.#clock = deps.clock;
    this.#recent = deps.recent;
    this.#ledger = deps.ledger;
    this.#connectionOf = deps.connectionOf;
  }

  /** Replays the buffered requests in arrival order. */
  release(): void {
    const held = this.#held.filter(({ message }) => !this.takeRefused(message));
    this.clear();
    // A request whose execution may have been forgotten must not be executed again.
    const oldest = Math.max(this.#clock.now() - AGE_MAX, this.#recent.since + ARRIVAL_SKEW, this.#ledger.since);
    const candidates = held.filter((each) => each.at >= oldest && !this.#isOfEarlier(each)).map((each) => {
      const { request, known } = each;
      return { ...each, isDone: known !== undefined && this.#isDone(request, known.key) };
    });
    // A request that precedes an executed one from the same client was refused, or was abandoned when the client
    // reconnected. A repeated connect request supersedes the earlier one.
    const done = new Map<string, number>();
    const asked = new Map<string, number>();
    candidates.forEach(({ request, known, isDone }, i) => {
      if (known === undefined) return;
      if (isDone) done.set(known.clientId, i);
      if (request.connects) asked.set(known.key, i);
    });
    candidates.forEach(({ request, message, known, isDone }, i) => {
      if (isDone) request.again(message);
      else if (known === undefined) request.handle(message);
      else if (i >= (done.get(known.clientId) ?? 0) && i >= (asked.get(known.key) ?? 0)) request.handle(message);
    });
  }

  /** Returns whether an earlier leader refused this request. */
  takeRefused({ buffer, replyStart, replyEnd }: Inbound): boolean {
    return this.#ledger.takeDecided(stanKey(buffer, replyStart, replyEnd), this.#clock.now());
  }

  /** Whether the request came from a connection that has since been replaced. It must not affect the new connection. */
  #isOfEarlier({ request, known, connection }: Held): boolean {
    if (request.connects || connection === undefined) return false;
    const present = this.#connectionOf(known!.clientId);
    return present !== undefined && present !== connection;
  }

  /** All copies of a connect request share one execution. Each copy of another request counts separately. */
  #isDone(request: ClientRequest, key: string): boolean {
    return request.connects ? this.#recent.has(key) : this.#recent.take(key);
  }

  /** A snapshot has replaced the state, and may include the effects of buffered requests. */
  replaced(): void {
    this.#recent.forget(this.#clock.now());
  }

  keep(request: ClientRequest, message: Inbound): void {
    // No client waits for a reply.
    if (message.replyEnd === message.replyStart) return;
    const now = this.#clock.now();
    const copy = copyOf(message);
    const known = request.known(copy);
    const connection = known === undefined ? undefined : this.#connectionOf(known.clientId);
    this.#held.push({ request, message: copy, at: now, known, connection });
    this.#bytes += copy.buffer.length;
    let surplus = 0;
    while (surplus < this.#held.length && this.#isEvictable(surplus, now)) {
      this.#bytes -= this.#held[surplus++]!.message.buffer.length;
    }
    if (surplus > 0) this.#held = this.#held.slice(surplus);
  }

  /** Whether the request at position `before` must be evicted once those before it are. */
  #isEvictable(before: number, now: Millis): boolean {
    return this.#held[before]!.at < now - AGE_MAX || this.#held.length - before > REQUESTS_MAX ||
      this.#bytes > BYTES_MAX;
  }

  clear(): void {
    this.#held = [];
    this.#bytes = 0;
  }
}
