/**
 * The JetStream API requests that arrived while another server led, or before a standalone server had read its streams.
 * When this server becomes leader, it executes the requests that may be unanswered and resumes the pull requests.
 */
import type { Clock } from "../../../ports/clock.ts";
import { latin1 } from "../../../protocol/bytes/bytes.ts";
import { apiKey, type RequestKey } from "../../../protocol/operations/request_keys.ts";
import type { Millis, Sequence } from "../../../protocol/units.ts";
import { qualifiedName, STREAMING_ACCOUNT } from "../../../protocol/jetstream/account_channels.ts";
import type { ReplyLog } from "../../publish/mod.ts";
import type { ApiOperation, ApiRequest } from "./api.ts";
import { EvictableMemory } from "../../../protocol/evictable_memory.ts";
import { HeldPulls } from "./held_pulls.ts";
import { Windows } from "../../../protocol/failover_windows.ts";
import { RequestBuffer } from "../../failover/mod.ts";

const MAX_REQUESTS = 10_000;
const BUFFER_BYTES = 8 * 1024 * 1024;
/** The memory of a parsed request without its text. */
const REQUEST_BYTES = 512;
/** How often, and from which age, held pull requests are checked for a subscriber. */
const PULL_CHECK_INTERVAL: Millis = 30_000;
/** After this time without a leader, routes may have closed and lost what was sent over them. */
const LONG_OUTAGE: Millis = 10_000;
/** The reply types of the repeatable operations that change state. */
const WRITE_REPLY = /_(create|update|pause|stepdown)_response$/;

export interface HeldRequest {
  readonly operation: ApiOperation;
  readonly request: ApiRequest;
  readonly at: Millis;
}

export interface HeldPull extends HeldRequest {
  /** The consumer's position when the request arrived. */
  readonly position: Sequence;
}

interface Cluster {
  readonly replies: ReplyLog;
  readonly clock: Clock;
  /** Equal requests of two accounts are different requests. Absent or empty for the streaming account. */
  readonly account?: string;
}

export class RequestReplay {
  readonly #cluster: Cluster | undefined;
  readonly #pulls: HeldPulls<HeldPull>;
  #nextPullCheck: Millis = 0;
  #outageSince: Millis | undefined;
  /** The requests that expect a single reply. A follower looks at them once per second, so they outlive their window. */
  readonly #buffer: RequestBuffer<HeldRequest>;
  /** On a standalone server, the requests that arrived before it had read its streams. */
  #early: HeldRequest[] = [];
  /** The requests that arrived up to this time were reported as overdue. */
  #overdueUpTo: Millis = -Infinity;
  readonly #refused = new WeakSet<HeldRequest>();

  /** `cluster` is absent on a standalone server. */
  constructor(cluster?: Cluster, memory: EvictableMemory = new EvictableMemory()) {
    this.#pulls = new HeldPulls(memory);
    this.#buffer = new RequestBuffer(Windows.publish, BUFFER_BYTES, memory);
    this.#cluster = cluster;
  }

  keepPull(inbox: string, pull: HeldPull): void {
    this.#pulls.keep(inbox, pull);
  }

  /** Forgets the old pull requests whose clients have gone. Called about once per second. */
  forgetAbandonedPulls(now: Millis, isHeard: (inbox: Uint8Array) => boolean): void {
    if (now < this.#nextPullCheck) return;
    this.#nextPullCheck = now + PULL_CHECK_INTERVAL;
    for (const [inbox, { at, request }] of this.#pulls.byInbox) {
      if (at > now - PULL_CHECK_INTERVAL) break;
      if (!isHeard(request.reply)) this.#pulls.delete(inbox);
    }
  }

  /**
   * Removes and returns the pull requests that the leader may lack: those from before its process was known, or before the end
   * of a long outage. Called about once per second on a follower, with `undefined` while it knows no leader.
   */
  takeMissedPulls(leaderKnownSince: Millis | undefined, now: Millis): readonly HeldPull[] {
    const outageSince = this.#outageSince ?? now;
    this.#outageSince = leaderKnownSince === undefined ? outageSince : undefined;
    if (leaderKnownSince === undefined) return [];
    const before = now - outageSince >= LONG_OUTAGE ? now : leaderKnownSince;
    const missed = this.#pulls.byInbox.entries().filter(([, { at }]) => at < before).toArray();
    for (const [inbox] of missed) this.#pulls.delete(inbox);
    return missed.map(([, pull]) => pull);
  }

  /** Holds a request that no other server received. Only pull requests expire. */
  keepOnly(held: HeldRequest): void {
    const at = held.operation.lasting === undefined ? Infinity : held.at;
    if (this.#early.length < MAX_REQUESTS) this.#early.push({ ...held, at });
  }

  keep(held: HeldRequest): void {
    const { operation, request, at } = held;
    if (isWrite(operation) && this.#cluster?.replies.ledger.received(this.#keyOf(held), at) === false) return;
    this.#buffer.keepParsed(held, at, REQUEST_BYTES + request.text.length);
  }

  /** On the leader, returns whether an earlier leader has replied to a request that arrives only now. */
  takeReplied(operation: ApiOperation, request: ApiRequest): boolean {
    if (this.#cluster === undefined || !isWrite(operation)) return false;
    return this.#cluster.replies.ledger.takeDecided(this.#keyOf({ operation, request }), this.#cluster.clock.now());
  }

  /**
   * On the leader, calls `send` and keeps followers from replaying the request. A refused write waits for that guarantee.
   * A successful write does not, because repeating it before any later write is harmless.
   */
  reply(operation: ApiOperation, request: ApiRequest, isRefusal: boolean, send: () => void): void {
    if (this.#cluster === undefined || !isWrite(operation)) return send();
    this.#cluster.replies.record(this.#keyOf({ operation, request }), isRefusal ? send : undefined);
    if (!isRefusal) send();
  }

  /**
   * Returns, once each, the requests that a leader would have replied to by now: all while there is none, and otherwise the
   * reads from before its process was known, which it may lack. Called about once per second.
   */
  overdue(now: Millis, leaderKnownSince?: Millis): readonly HeldRequest[] {
    const [after, upTo] = [this.#overdueUpTo, this.#overdueUpTo = now - Windows.noLeader];
    const overdue = this.#buffer.peek(after).map(({ tag }) => tag).filter(({ at }) => at > after && at <= upTo);
    const missed = leaderKnownSince === undefined ? overdue : this.#readsBefore(leaderKnownSince, overdue);
    this.#buffer.maintain(now);
    return missed;
  }

  /** The leader may have got a request after all. So no write is refused, and no shared reply subject gets a second reply. */
  #readsBefore(time: Millis, requests: readonly HeldRequest[]): readonly HeldRequest[] {
    const early = requests.filter(({ at, operation }) =>
      at < time && operation.isRepeatable === true && !isWrite(operation)
    );
    if (early.length === 0) return early;
    const shared = sharedReplySubjects(this.#buffer.peek(-Infinity).map(({ tag }) => tag));
    return early.filter(({ request }) => !shared.has(latin1(request.reply)));
  }

  /** These requests have got an error, and are not replayed. */
  drop(refused: readonly HeldRequest[]): void {
    for (const held of refused) this.#refused.add(held);
  }

  /** Removes and returns the requests to execute, in arrival order. */
  take(now: Millis): { readonly others: readonly HeldRequest[]; readonly pulls: readonly HeldPull[] } {
    const pulls = [...this.#pulls.byInbox.values()];
    const repeatable = repeatableOf(this.#buffer.take(-Infinity).map(({ tag }) => tag))
      .filter((held) => !this.#refused.has(held));
    const shared = sharedReplySubjects(this.#cluster === undefined ? [] : repeatable);
    const others = [...this.#early, ...repeatable].reverse().filter((held) => this.#mayReplay(held, shared, now));
    this.clear();
    return { others: others.reverse(), pulls };
  }

  #mayReplay(held: HeldRequest, shared: ReadonlySet<string>, now: Millis): boolean {
    if (this.#cluster === undefined || !isWrite(held.operation)) {
      // A read may have got its reply already, and a second reply on a shared subject would pass for another request's.
      return held.at >= now - Windows.request && !shared.has(latin1(held.request.reply));
    }
    return held.at >= now - Windows.write && this.#cluster.replies.ledger.takeUndecided(this.#keyOf(held));
  }

  #keyOf({ operation, request }: Omit<HeldRequest, "at">): RequestKey {
    const content = `${operation.replyType} ${request.names.join(".")} ${request.text}`;
    return apiKey(request.reply, qualifiedName(this.#cluster?.account ?? STREAMING_ACCOUNT, content));
  }

  clear(): void {
    this.#outageSince = undefined;
    this.#pulls.clear();
    this.#early = [];
    this.#buffer.clear();
  }
}

/** A request that is not repeatable cancels the earlier requests for its stream, which it may have undone. */
function repeatableOf(requests: readonly HeldRequest[]): HeldRequest[] {
  const changed = new Set<string | undefined>();
  return requests.toReversed().filter(({ operation, request: { names: [stream] } }) => {
    if (operation.isRepeatable !== true) changed.add(stream);
    return !changed.has(stream);
  }).reverse();
}

function sharedReplySubjects(requests: readonly HeldRequest[]): ReadonlySet<string> {
  const seen = new Set<string>();
  const shared = new Set<string>();
  for (const { request } of requests) {
    const subject = latin1(request.reply);
    (seen.has(subject) ? shared : seen).add(subject);
  }
  return shared;
}

function isWrite({ isRepeatable, replyType }: ApiOperation): boolean {
  return isRepeatable === true && WRITE_REPLY.test(replyType);
}
