/** The pull requests of one consumer. They are served round-robin, one message at a time. */
import { parseGoJson } from "../../../protocol/json/go_json.ts";
import {
  type ConsumerConfig,
  JsonFields,
  MILLISECOND,
  type PriorityOptions,
  readPriorityOptions,
  refusalOfPriorityOptions,
  WrongField,
} from "../../../protocol/jetstream/mod.ts";
import { goDuration } from "../../../protocol/measures.ts";
import type { Millis } from "../../../protocol/units.ts";

export interface PullRequest {
  readonly inbox: Uint8Array;
  /** The request as it arrived, and when, for a later leadership of this node. */
  readonly text: string;
  readonly at: Millis;
  /** The messages that are left of the batch. */
  left: number;
  /** The bytes that are left of `max_bytes`; `Infinity` without that limit. */
  bytesLeft: number;
  readonly until: Millis;
  /** The request ends when no more messages are available. */
  readonly isNoWait: boolean;
  /** The idle heartbeat interval; `Infinity` for none. */
  readonly heartbeat: Millis;
  heartbeatAt: Millis;
  hasSome: boolean;
  /** Set if the consumer has priority groups. */
  priorityOptions?: PriorityOptions;
}

type Limits = Pick<ConsumerConfig, "max_batch" | "max_expires" | "max_bytes" | "priority_groups" | "priority_policy">;

/** Returns the request, or the status that refuses it. */
export function readPullRequest(inbox: Uint8Array, text: string, limits: Limits, now: Millis): PullRequest | string {
  try {
    const isShort = !text.startsWith("{");
    const asked = isShort ? readShort(text) : read(new JsonFields(parseGoJson(text)));
    // The short form cannot name a priority group, and nats-server serves it all the same.
    const refusal = refusalOf(asked, limits) ??
      (isShort ? undefined : refusalOfPriorityOptions(asked.priorityOptions, limits));
    if (refusal !== undefined) return refusal;
    const request = requestOf(inbox, text, asked, now);
    return limits.priority_policy === undefined ? request : { ...request, priorityOptions: asked.priorityOptions };
  } catch (error) {
    if (error instanceof WrongField || error instanceof SyntaxError) return `400 Bad Request - ${error.message}`;
    throw error;
  }
}

/** Times are in nanoseconds; 0 means none. */
interface Asked {
  readonly batch: number;
  readonly bytes: number;
  readonly expires: number;
  readonly heartbeat: number;
  readonly noWait: boolean;
  readonly priorityOptions: PriorityOptions;
}

/** The short form: a batch size, or an empty payload for one message. */
function readShort(text: string): Asked {
  const batch = /^\d+$/.test(text) ? Number(text) : 1;
  return {
    batch,
    bytes: 0,
    expires: 0,
    heartbeat: 0,
    noWait: false,
    priorityOptions: readPriorityOptions(new JsonFields({})),
  };
}

function read(fields: JsonFields): Asked {
  return {
    batch: fields.whole("batch") ?? 0,
    bytes: fields.whole("max_bytes") ?? 0,
    expires: fields.whole("expires") ?? 0,
    heartbeat: fields.whole("idle_heartbeat") ?? 0,
    noWait: fields.flag("no_wait"),
    priorityOptions: readPriorityOptions(fields),
  };
}

function refusalOf({ batch, bytes, expires, heartbeat }: Asked, limits: Limits): string | undefined {
  const { max_batch: mostMessages = 0, max_expires: longest = 0, max_bytes: mostBytes = 0 } = limits;
  if (heartbeat > 0 && heartbeat * 2 > expires) return "400 Bad Request - heartbeat value too large";
  if (mostMessages > 0 && batch > mostMessages) return `409 Exceeded MaxRequestBatch of ${mostMessages}`;
  if (longest > 0 && expires > longest) return `409 Exceeded MaxRequestExpires of ${goDuration(BigInt(longest))}`;
  if (mostBytes > 0 && bytes > mostBytes) return `409 Exceeded MaxRequestMaxBytes of ${mostBytes}`;
  return undefined;
}

function requestOf(
  inbox: Uint8Array,
  text: string,
  { batch, bytes, expires, heartbeat, noWait }: Asked,
  now: Millis,
): PullRequest {
  // A shorter interval would keep the server busy with heartbeats.
  const every = heartbeat > 0 ? Math.max(1, heartbeat / MILLISECOND) : Infinity;
  return {
    inbox,
    text,
    at: now,
    left: Math.max(1, batch),
    bytesLeft: bytes > 0 ? bytes : Infinity,
    // A client that subtracts a margin from a short timeout sends a negative duration.
    until: expires === 0 ? Infinity : now + Math.max(0, expires) / MILLISECOND,
    isNoWait: noWait,
    heartbeat: every,
    heartbeatAt: now + every,
    hasSome: false,
  };
}

export class PullRequests {
  /** In round-robin order. */
  #waiting: PullRequest[] = [];
  #left = 0;

  get count(): number {
    return this.#waiting.length;
  }

  /** The messages that are left of all batches. */
  get left(): number {
    return this.#left;
  }

  add(request: PullRequest): void {
    this.#waiting.push(request);
    this.#left += request.left;
  }

  /** The request that gets the next message. */
  get next(): PullRequest | undefined {
    return this.#waiting[0];
  }

  /** In round-robin order. */
  get all(): readonly PullRequest[] {
    return this.#waiting;
  }

  /** Moves a request to the front. */
  prefer(request: PullRequest): void {
    if (request === this.next) return;
    this.#waiting = [request, ...this.#waiting.filter((each) => each !== request)];
  }

  /** The next request was sent `size` bytes. It moves to the back, or ends if it is complete. */
  served(size: number, now: Millis): void {
    const request = this.#waiting.shift()!;
    request.hasSome = true;
    request.heartbeatAt = now + request.heartbeat;
    request.bytesLeft -= size;
    request.left--;
    this.#left--;
    if (request.left > 0 && request.bytesLeft > 0) this.#waiting.push(request);
    else this.#left -= request.left;
  }

  /** Removes the next request. */
  drop(): void {
    this.#left -= this.#waiting.shift()!.left;
  }

  /** Removes and returns the requests that satisfy `isOver`. */
  takeOver(isOver: (request: PullRequest) => boolean): PullRequest[] {
    const over = this.#waiting.filter(isOver);
    if (over.length === 0) return over;
    const gone = new Set(over);
    this.#waiting = this.#waiting.filter((request) => !gone.has(request));
    for (const { left } of over) this.#left -= left;
    return over;
  }

  /** Returns the requests whose heartbeat is due, and sets their next one. */
  takeQuiet(now: Millis): PullRequest[] {
    const quiet = this.#waiting.filter(({ heartbeatAt }) => heartbeatAt <= now);
    for (const request of quiet) request.heartbeatAt = now + request.heartbeat;
    return quiet;
  }

  /** The earliest expiry or heartbeat. */
  get wakeAt(): Millis {
    let at = Infinity;
    for (const { until, heartbeatAt } of this.#waiting) at = Math.min(at, until, heartbeatAt);
    return at;
  }
}
