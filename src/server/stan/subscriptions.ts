/** Subscribe, unsubscribe and subscription-close requests. */
import type { Clock } from "../../ports/clock.ts";
import { type Journal, mayYetCommit, NotCommitted } from "../../ports/journal.ts";
import type { LimitedLog } from "../../ports/limited_log.ts";
import type { Log } from "../../ports/log.ts";
import type { Inbound } from "../../ports/message_bus.ts";
import { StoreFailed } from "../../ports/store.ts";
import {
  SubscriptionRequest,
  SubscriptionResponse,
  UnsubscribeRequest,
} from "../../protocol/messages/client_messages.ts";
import { Text } from "../../protocol/errors.ts";
import type { Nuid } from "../../protocol/nuid.ts";
import type { Operation } from "../../protocol/operations/operations.ts";
import { isRefusal, type Outcome } from "../../protocol/operations/outcomes.ts";
import type { ServerInfo } from "../../protocol/messages/stored_records.ts";
import { isChannelName } from "../../protocol/subjects/subjects.ts";
import type { Sequence } from "../../protocol/units.ts";
import {
  admitSubscribe,
  admitUnsubscribe,
  askedStart,
  type Machine,
  startTime,
  type Subscription,
} from "../../streaming/mod.ts";
import type { Outbound, Recorder } from "../replica/mod.ts";
import type { Deliverer } from "./deliverer.ts";
import {
  decoded,
  earlyRequestKey,
  type EarlyRequests,
  type Publisher,
  refusedSubscribe,
  refusedUnsubscribe,
  replyTo,
} from "../publish/mod.ts";

const EMPTY = new Uint8Array(0);

export interface SubscriptionDependencies {
  readonly machine: Machine;
  readonly journal: Journal;
  readonly publisher: Publisher;
  readonly deliverer: Deliverer;
  readonly recorder: Recorder;
  readonly outbound: Outbound;
  /** Whether followers buffer the requests, so that the next leader can replay them. */
  readonly clustered: boolean;
  readonly clock: Clock;
  readonly log: Log;
  readonly refusals: LimitedLog;
  readonly info: () => ServerInfo;
  readonly nuid: Nuid;
  readonly replaceDurable: boolean;
  /** With partitioning, tells which channels this server owns. */
  readonly partitions: { owns(channel: string): boolean } | undefined;
  readonly earlyRequests: EarlyRequests | undefined;
}

/** Replies with an error, and logs it. */
type Refuse = (error: string) => void;

export class Subscriptions {
  readonly #deps: SubscriptionDependencies;

  constructor(deps: SubscriptionDependencies) {
    this.#deps = deps;
  }

  subscribe(message: Inbound): void {
    const reply = replyTo(message);
    const request = decoded(SubscriptionRequest, message);
    if (!this.#isOurs(request?.subject)) return;
    const refuse = (error: string) => {
      this.#refuse(reply, error, () => refusedSubscribe(request, error, this.#deps.info().subscribe));
    };
    if (this.#isEarly(message, request, refuse)) return;
    this.#subscribe(request, reply, refuse).catch((error: unknown) => this.#failed(refuse, error));
  }

  /**
   * Repeats the reply to an executed subscribe, which an earlier leader may not have sent, if the subscription exists.
   */
  subscribedBefore(message: Inbound): void {
    const request = decoded(SubscriptionRequest, message);
    const channel = this.#deps.machine.state.channels.get(request?.subject ?? "");
    for (const { inbox, clientId, ackInbox } of channel?.byAckInbox.values() ?? []) {
      if (inbox !== request?.inbox || clientId !== request.clientId) continue;
      return this.#deps.outbound.sendReply(replyTo(message), SubscriptionResponse.encode({ ackInbox }));
    }
  }

  /** Repeats the reply to an executed unsubscribe or close, which an earlier leader may not have sent. */
  endedBefore(message: Inbound): void {
    this.#deps.outbound.sendReply(replyTo(message), EMPTY);
  }

  /** `remove`: unsubscribe; otherwise close, which keeps a durable. */
  unsubscribe(message: Inbound, remove: boolean): void {
    const { machine, journal } = this.#deps;
    const reply = replyTo(message);
    const request = decoded(UnsubscribeRequest, message);
    if (!this.#isOurs(request?.subject)) return;
    const refuse = (error: string) => {
      const { unsubscribe, subClose } = this.#deps.info();
      const how = { remove, subject: remove ? unsubscribe : subClose };
      this.#refuse(reply, error, () => refusedUnsubscribe(request, error, how));
    };
    const admitted = admitUnsubscribe(machine.state, request, remove);
    if (isRefusal(admitted)) return this.#refuseNow(refuse, admitted.text);
    journal.flushReports();
    this.#commit(admitted.channel, [admitted])
      .then(([outcome]) => isRefusal(outcome!) ? refuse(outcome.text) : this.#deps.outbound.sendReply(reply, EMPTY))
      .catch((error: unknown) => this.#failed(refuse, error));
  }

  /** With partitioning, requests for other servers' channels get no reply. */
  #isOurs(channel: string | undefined): boolean {
    const { partitions } = this.#deps;
    return partitions === undefined || channel === undefined || !isChannelName(channel) || partitions.owns(channel);
  }

  /** Returns whether the request overtook its client's connect, in which case it is queued or refused. */
  #isEarly(message: Inbound, request: SubscriptionRequest | undefined, refuse: Refuse): boolean {
    const { earlyRequests, machine } = this.#deps;
    if (earlyRequests === undefined || request === undefined || request.clientId === "") return false;
    if (machine.state.clients.has(request.clientId)) return false;
    const giveUp = () => refuse(Text.invalidSubscribeRequest);
    const key = earlyRequestKey("", request.clientId);
    if (!earlyRequests.wait(key, message, (copy) => this.subscribe(copy), giveUp)) giveUp();
    return true;
  }

  async #subscribe(
    request: SubscriptionRequest | undefined,
    reply: Uint8Array | undefined,
    refuse: Refuse,
  ): Promise<void> {
    const { machine, recorder, nuid, replaceDurable, log, clock } = this.#deps;
    const { first, sequenceAtTime } = await this.#bounds(request);
    const ackInbox = `_INBOX.${nuid.next()}`;
    const context = { ackInbox, first, sequenceAtTime, replaceDurable };
    const subscribe = admitSubscribe(machine.state, request, context);
    if (isRefusal(subscribe)) return this.#refuseNow(refuse, subscribe.text);
    const { channel } = subscribe;
    const obstacle = machine.state.channels.has(channel) ? undefined : recorder.refusalOfChannel(channel);
    if (obstacle !== undefined) return this.#refuseNow(refuse, obstacle);
    const told = log.debugging && request ? { ...subscribe, asked: askedStart(request, clock.wall()) } : subscribe;
    const outcomes = await this.#commit(channel, [{ kind: "create channel", channel }, told]);
    const refusal = outcomes.find(isRefusal);
    if (refusal !== undefined) return refuse(refusal.text);
    const outcome = outcomes[1]!;
    if (outcome.kind === "subscribed") this.#begin(channel, outcome, reply);
  }

  /** Sends the reply before the first message. */
  #begin(channel: string, outcome: Extract<Outcome, { kind: "subscribed" }>, reply: Uint8Array | undefined): void {
    const { machine, outbound } = this.#deps;
    if (!outbound.leading) return;
    this.#deps.outbound.sendReply(reply, SubscriptionResponse.encode({ ackInbox: outcome.ackInbox }));
    const subscription = machine.state.channels.get(channel)?.subscriptions.get(outcome.subscriptionId);
    // The whole start waits for the lease. Refused redeliveries would come an ack wait later, after newer messages.
    if (subscription !== undefined) outbound.whenLeased(() => this.#start(subscription, outcome.ackInbox));
  }

  /**
   * Delivers a durable's pending messages, then new ones, in the same write as the reply. Clients expect the first
   * messages to have arrived when the subscribe call returns.
   */
  #start(subscription: Subscription, ackInbox: string): void {
    const { machine, outbound, deliverer, clock } = this.#deps;
    if (subscription.ackInbox !== ackInbox || subscription.initialised) return;
    machine.started(subscription, clock.now());
    outbound.perform(machine.takeEffects());
    deliverer.batchEnded();
  }

  /** Looks up the requested start position in the channel's store. */
  async #bounds(request: SubscriptionRequest | undefined): Promise<{ first: Sequence; sequenceAtTime: Sequence }> {
    const { machine, recorder, clock } = this.#deps;
    const messages = request && recorder.channels.get(request.subject)?.messages;
    if (request === undefined || messages === undefined) return { first: 0, sequenceAtTime: 0 };
    // A subscription that is committed after the deletion belongs to a new channel, where this `first` is invalid.
    const isGoing = machine.state.channels.get(request.subject)?.deleting === true;
    const first = isGoing ? 0 : messages.first;
    const time = startTime(request, clock.wall());
    return { first, sequenceAtTime: time === undefined ? 0 : await messages.sequenceAt(time) };
  }

  /** Commits after all publishes into the channel that were received before. */
  async #commit(channel: string, operations: readonly Operation[]): Promise<readonly Outcome[]> {
    this.#deps.publisher.flushChannel(channel);
    return await this.#deps.journal.commit(operations);
  }

  #failed(refuse: Refuse, error: unknown): void {
    if (error instanceof NotCommitted && mayYetCommit(error)) return;
    if (error instanceof NotCommitted || error instanceof StoreFailed) refuse(error.message);
    else throw error;
  }

  /** Refuses without a commit, and so only while holding the lease: another leader may have newer state. */
  #refuseNow(refuse: Refuse, error: string): void {
    this.#deps.outbound.replyWhenLeased(() => refuse(error));
  }

  #refuse(reply: Uint8Array | undefined, error: string, lines: () => string | readonly string[]): void {
    this.#deps.refusals.error(lines);
    const { publisher, outbound } = this.#deps;
    publisher.replies.refuse(reply, () => outbound.sendReply(reply, SubscriptionResponse.encode({ error })));
  }
}
