/**
 * Buffers a follower's most recent STAN connect, subscribe, unsubscribe and close requests. As the next leader, it
 * executes those that its predecessor did not, and replies again to those that it did.
 */
import type { Clock } from "../../ports/clock.ts";
import type { Inbound } from "../../ports/message_bus.ts";
import type { EvictableMemory } from "../../protocol/evictable_memory.ts";
import { type RequestKey, stanKey } from "../../protocol/operations/request_keys.ts";
import type { RequestLedger } from "../publish/mod.ts";
import type { ClientRequest } from "../stan/mod.ts";
import { Windows } from "../../protocol/failover_windows.ts";
import { RequestBuffer } from "./request_buffer.ts";

const BYTES_MAX = 8 * 1024 * 1024;

interface Held {
  readonly request: ClientRequest;
  readonly known: ReturnType<ClientRequest["known"]>;
  /** The client's connection when the request arrived, as far as this node knew. */
  readonly connection: unknown;
}

export class StanReplay {
  readonly #clock: Clock;
  readonly #ledger: RequestLedger;
  /** Returns a client's current connection, or `undefined`. */
  readonly #connectionOf: (clientId: string) => unknown;
  readonly #buffer: RequestBuffer<Held>;

  constructor(
    deps: {
      clock: Clock;
      ledger: RequestLedger;
      memory?: EvictableMemory | undefined;
      connectionOf(clientId: string): unknown;
    },
  ) {
    this.#buffer = new RequestBuffer(Windows.stanRequest, BYTES_MAX, deps.memory);
    this.#clock = deps.clock;
    this.#ledger = deps.ledger;
    this.#connectionOf = deps.connectionOf;
  }

  /** Replays the buffered requests in arrival order. */
  release(): void {
    const held = this.#buffer.take(-Infinity).filter(({ message }) => !this.takeRefused(message));
    // A request whose execution may have been forgotten must not be executed again.
    const oldest = Math.max(this.#clock.now() - Windows.stanRequest, this.#ledger.executionsSince, this.#ledger.since);
    const candidates = held.filter(({ at, tag }) => at >= oldest && !this.#isOfEarlier(tag)).map(({ tag, message }) => {
      const { request, known } = tag;
      // All copies of a connect request share one execution. Each copy of another request counts separately.
      const isDone = known !== undefined && this.#ledger.wasExecuted(known.key, !request.connects);
      return { request, known, message, isDone };
    });
    // A request that precedes an executed one from the same client was refused, or was abandoned when the client
    // reconnected. A repeated connect request supersedes the earlier one.
    const done = new Map<string, number>();
    const asked = new Map<RequestKey, number>();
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
    if (request.connects || connection === undefined || known === undefined) return false;
    const present = this.#connectionOf(known.clientId);
    return present !== undefined && present !== connection;
  }

  keep(request: ClientRequest, message: Inbound): void {
    // No client waits for a reply.
    if (message.replyEnd === message.replyStart) return;
    const known = request.known(message);
    const connection = known === undefined ? undefined : this.#connectionOf(known.clientId);
    this.#buffer.keep(message, { request, known, connection }, this.#clock.now());
  }

  maintain(): void {
    this.#buffer.maintain(this.#clock.now());
  }

  clear(): void {
    this.#buffer.clear();
  }
}
