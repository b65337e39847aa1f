/**
 * The JetStream API requests that arrived while another server led, or before a standalone server had read its streams.
 * When this server becomes leader, it executes the requests that may be unanswered and resumes the pull requests.
 */
import type { Clock } from "../../../ports/clock.ts";
import { latin1 } from "../../../protocol/bytes.ts";
import { apiKey, type RequestKey } from "../../../protocol/request_keys.ts";
import type { Millis, Sequence } from "../../../protocol/units.ts";
import { qualifiedName, STREAMING_ACCOUNT } from "../../../protocol/jetstream/account_channels.ts";
import type { ReplyLog } from "../../publish/mod.ts";
import type { ApiOperation, ApiRequest } from "./api.ts";

/** Clients wait five seconds by default, and the reply takes time too. */
const MAX_AGE: Millis = 4_000;
/** After this time a follower that knows no leader replies with an error. */
const NO_LEADER_TIMEOUT: Millis = 3_000;
/** A write must not be replayed once another follower may have sent that error. */
const MAX_WRITE_AGE: Millis = 2_500;
const MAX_REQUESTS = 10_000;
/** How often, and from which age, held pull requests are checked for a subscriber. */
const PULL_CHECK_INTERVAL: Millis = 30_000;
/** The reply types of the repeatable operations that change state. */
const WRITE_REPLY = /_(create|update|pause)_response$/;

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
  /** By inbox. A new pull request replaces the earlier one of its inbox. */
  #pulls = new Map<string, HeldPull>();
  #nextPullCheck: Millis = 0;
  #others: HeldRequest[] = [];
  /** All recent requests that expect a single reply. */
  #awaitingReply: HeldRequest[] = [];

  /** `cluster` is absent on a standalone server. */
  constructor(cluster?: Cluster) {
    this.#cluster = cluster;
  }

  keepPull(inbox: string, pull: HeldPull): void {
    this.#pulls.delete(inbox);
    this.#pulls.set(inbox, pull);
    if (this.#pulls.size > MAX_REQUESTS) this.#pulls.delete(this.#pulls.keys().next().value!);
  }

  /** Forgets the old pull requests whose clients have gone. Called about once per second. */
  forgetAbandonedPulls(now: Millis, isHeard: (inbox: Uint8Array) => boolean): void {
    if (now < this.#nextPullCheck) return;
    this.#nextPullCheck = now + PULL_CHECK_INTERVAL;
    for (const [inbox, { at, request }] of this.#pulls) {
      if (at > now - PULL_CHECK_INTERVAL) break;
      if (!isHeard(request.reply)) this.#pulls.delete(inbox);
    }
  }

  /** Holds a request that no other server received. Only pull requests expire. */
  keepOnly(held: HeldRequest): void {
    const at = held.operation.lasting === undefined ? Infinity : held.at;
    if (this.#others.length < MAX_REQUESTS) this.#others.push({ ...held, at });
  }

  /** Holds a repeatable request. Any other request cancels the held requests for its stream, which it may have undone. */
  keep(held: HeldRequest): void {
    const { operation, request, at } = held;
    if (isWrite(operation) && this.#cluster?.replies.ledger.received(this.#keyOf(held), at) === false) return;
    if (this.#awaitingReply.length < MAX_REQUESTS) this.#awaitingReply.push(held);
    if (operation.isRepeatable === true) this.#others.push(held);
    else this.#others = this.#others.filter((other) => other.request.names[0] !== request.names[0]);
    const expired = this.#others.findIndex((other) => other.at >= at - MAX_AGE);
    if (expired > 0 || this.#others.length > MAX_REQUESTS) this.#others = this.#others.slice(Math.max(1, expired));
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

  /** Removes and returns the requests that a leader would have replied to by now. Called about once per second. */
  overdue(now: Millis): readonly HeldRequest[] {
    const isOverdue = ({ at }: HeldRequest) => at <= now - NO_LEADER_TIMEOUT;
    const overdue = this.#awaitingReply.filter(isOverdue);
    if (overdue.length > 0) this.#awaitingReply = this.#awaitingReply.filter((held) => !isOverdue(held));
    return overdue;
  }

  /** Forgets requests that have got a reply. */
  drop(replied: readonly HeldRequest[]): void {
    const dropped = new Set(replied);
    this.#others = this.#others.filter((held) => !dropped.has(held));
  }

  /** Removes and returns the requests to execute, in arrival order. */
  take(now: Millis): { readonly others: readonly HeldRequest[]; readonly pulls: readonly HeldPull[] } {
    const pulls = [...this.#pulls.values()];
    const shared = sharedReplySubjects(this.#cluster === undefined ? [] : this.#others);
    const others = this.#others.toReversed().filter((held) => this.#mayReplay(held, shared, now)).reverse();
    this.clear();
    return { others, pulls };
  }

  #mayReplay(held: HeldRequest, shared: ReadonlySet<string>, now: Millis): boolean {
    if (this.#cluster === undefined || !isWrite(held.operation)) {
      // A read may have got its reply already, and a second reply on a shared subject would pass for another request's.
      return held.at >= now - MAX_AGE && !shared.has(latin1(held.request.reply));
    }
    return held.at >= now - MAX_WRITE_AGE && this.#cluster.replies.ledger.takeUndecided(this.#keyOf(held));
  }

  #keyOf({ operation, request }: Omit<HeldRequest, "at">): RequestKey {
    const content = `${operation.replyType} ${request.names.join(".")} ${request.text}`;
    return apiKey(request.reply, qualifiedName(this.#cluster?.account ?? STREAMING_ACCOUNT, content));
  }

  clear(): void {
    this.#pulls = new Map();
    this.#others = [];
    this.#awaitingReply = [];
  }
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
