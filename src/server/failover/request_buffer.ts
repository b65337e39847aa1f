/**
 * Requests of the last moments to connect, subscribe, unsubscribe and close, as long as this server does not lead: when
 * it does it carries out those that its predecessor did not, and answers those that it carried out without an answer.
 */
import type { Clock } from "../../ports/clock.ts";
import type { Inbound } from "../../ports/message_bus.ts";
import { stanKey } from "../../protocol/request_keys.ts";
import type { Millis } from "../../protocol/units.ts";
import type { RecentRequests } from "../replica/mod.ts";
import { ARRIVAL_SKEW, type ClientRequest, copyOf, type RequestLedger } from "../requests/mod.ts";

/** How old a request may be when it is carried out late. Clients wait for two seconds, and an answer takes its time. */
const AGE_MAX: Millis = 1_500;
const REQUESTS_MAX = 10_000;
const BYTES_MAX = 8 * 1024 * 1024;

interface Held {
  readonly request: ClientRequest;
  readonly message: Inbound;
  readonly at: Millis;
  readonly known: ReturnType<ClientRequest["known"]>;
  /** The client's connection at that time, as far as this node had come. */
  readonly connection: unknown;
}

export class RequestBuffer {
  readonly #clock: Clock;
  readonly #recent: RecentRequests;
  readonly #ledger: RequestLedger;
  /** A client's present connection; `undefined`: none. */
  readonly #connectionOf: (clientId: string) => unknown;
  #held: Held[] = [];
  #bytes = 0;

  constructor(
    parts: {
      clock: Clock;
      recent: RecentRequests;
      ledger: RequestLedger;
      connectionOf(clientId: string): unknown;
    },
  ) {
    this.#clock = parts.clock;
    this.#recent = parts.recent;
    this.#ledger = parts.ledger;
    this.#connectionOf = parts.connectionOf;
  }

  /** Carries out what was kept, in the order of its arrival. */
  release(): void {
    const held = this.#held.filter(({ message }) => !this.takeRefused(message));
    this.clear();
    // What may have been carried out before anything is known of it must not be carried out again.
    const oldest = Math.max(this.#clock.now() - AGE_MAX, this.#recent.since + ARRIVAL_SKEW, this.#ledger.since);
    const candidates = held.filter((each) => each.at >= oldest && !this.#isOfEarlier(each)).map((each) => {
      const { request, known } = each;
      return { ...each, isDone: known !== undefined && this.#isDone(request, known.key) };
    });
    // What a client asked before something that was carried out was refused, by the leader that carried that out; or the
    // client has connected anew since, and gave it up. One that asked again for the same connection gave up the earlier
    // request.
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

  /**
   * Whether it was asked on a connection that has been replaced since: its client does not wait for it any more, and the
   * new one is not meant.
   */
  #isOfEarlier({ request, known, connection }: Held): boolean {
    if (request.connects || connection === undefined) return false;
    const present = this.#connectionOf(known!.clientId);
    return present !== undefined && present !== connection;
  }

  /** A connection is made once, however often it was asked for; of other requests each is one of its own. */
  #isDone(request: ClientRequest, key: string): boolean {
    return request.connects ? this.#recent.has(key) : this.#recent.take(key);
  }

  /** The state is now another node's: what was held may be in it. */
  replaced(): void {
    this.#recent.forget(this.#clock.now());
  }

  keep(request: ClientRequest, message: Inbound): void {
    // Nobody waits for an answer.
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

  /** Whether the oldest but `before` is not to be kept. */
  #isEvictable(before: number, now: Millis): boolean {
    return this.#held[before]!.at < now - AGE_MAX || this.#held.length - before > REQUESTS_MAX ||
      this.#bytes > BYTES_MAX;
  }

  clear(): void {
    this.#held = [];
    this.#bytes = 0;
  }
}
