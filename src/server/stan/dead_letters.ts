/**
 * Moves messages that have reached their delivery limit to the dead-letter channel. One commit stores the copy and
 * acknowledges the original. After a failure the machine requests the move again.
 */
import type { Clock } from "../../ports/clock.ts";
import { type Journal, NotCommitted } from "../../ports/journal.ts";
import type { Log } from "../../ports/log.ts";
import { StoreFailed } from "../../ports/store.ts";
import { letterHeaders } from "../../protocol/messages/letter_headers.ts";
import { MessageParts, withHeaders } from "../../protocol/messages/message_headers.ts";
import type { Operation, Publish } from "../../protocol/operations/operations.ts";
import { isRefusal, type Outcome } from "../../protocol/operations/outcomes.ts";
import { decodeText } from "../../protocol/bytes/text.ts";
import type { Millis } from "../../protocol/units.ts";
import {
  accountState,
  deadLetterChannelOf,
  type Effect,
  isIndexed,
  type Machine,
  namesOf,
  refusalDuringRebuild,
  type Subscription,
} from "../../streaming/mod.ts";
import {
  fieldsUnder,
  type MessageReader,
  type Outbound,
  packStored,
  type Recorder,
  splitStored,
} from "../replica/mod.ts";
import { commit, type Publisher, type StreamWrite } from "../publish/mod.ts";
import { channelLabel } from "../../protocol/channel_labels.ts";

type Letter = Extract<Effect, { kind: "dead letter" }>;

/** The maximum number of dead letters per commit. */
const AT_ONCE = 32;
/** How long a failure is reported. A failed move is retried sooner, unless it is no longer needed. */
const PROBLEM_MEMORY: Millis = 30_000;

export interface DeadLetterDependencies {
  readonly machine: Machine;
  readonly recorder: Recorder;
  readonly reader: MessageReader;
  readonly journal: Journal;
  readonly publisher: Publisher;
  readonly outbound: Outbound;
  readonly clock: Clock;
  readonly log: Log;
}

export class DeadLetters {
  readonly #deps: DeadLetterDependencies;
  #waiting: Letter[] = [];
  /** The letters that are queued or in flight, so that none is proposed twice. */
  readonly #known = new Set<string>();
  #isBusy = false;
  #problem: { readonly at: Millis; readonly text: string } | undefined;

  constructor(deps: DeadLetterDependencies) {
    this.#deps = deps;
  }

  /** Schedules the move for after the current turn and the earlier moves. */
  add(letter: Letter): void {
    const key = keyOf(letter);
    if (this.#known.has(key)) return;
    this.#known.add(key);
    this.#waiting.push(letter);
    if (this.#isBusy) return;
    this.#isBusy = true;
    this.#deps.clock.soon(() => void this.#commitAll());
  }

  async #commitAll(): Promise<void> {
    while (this.#waiting.length > 0) {
      const letters = this.#waiting.splice(0, AT_ONCE);
      try {
        await this.#deps.publisher.writes.run((write) => this.#commitLetters(letters, write));
      } catch (error) {
        if (!(error instanceof NotCommitted || error instanceof StoreFailed)) throw error;
        this.#failed(letters[0]!, error.message);
      }
      for (const letter of letters) this.#known.delete(keyOf(letter));
    }
    this.#isBusy = false;
  }

  async #commitLetters(letters: readonly Letter[], write: StreamWrite): Promise<void> {
    const { journal: { outdatedMembers: [outdated] = [] }, outbound: { leaderEpoch } } = this.#deps;
    if (outdated !== undefined) {
      return this.#failed(letters[0]!, `node ${JSON.stringify(outdated)} is of an earlier release, which knows none`);
    }
    const copies: (readonly [Letter, Uint8Array])[] = [];
    for (const letter of letters) {
      const copy = await this.#copyOf(letter);
      if (copy !== undefined) copies.push([letter, copy]);
    }
    // The messages may have been acknowledged meanwhile, or another leader may have taken over.
    if (this.#deps.outbound.leaderEpoch !== leaderEpoch) return;
    const earlierProblem = this.#problem;
    const proposed: Letter[] = [];
    const publishes: Publish[] = [];
    for (const [letter, copy] of copies) {
      const publish = isPending(letter) ? this.#publish(letter, copy) : undefined;
      if (publish === undefined || !this.#admit(letter, publish, write)) continue;
      proposed.push(letter);
      publishes.push(publish);
    }
    if (publishes.length === 0) return;
    const { channels } = this.#deps.machine.state;
    const missing = new Set(publishes.map(({ channel }) => channel).filter((channel) => !channels.has(channel)));
    const creations = [...missing].map((channel): Operation => ({ kind: "create channel", channel }));
    const operations = [...creations, ...publishes];
    const outcomes = await commit(this.#deps, operations);
    write.committed(operations, outcomes);
    if (this.#problem === earlierProblem && outcomes.every((each) => reasonOfFailure(each) === undefined)) {
      this.#problem = undefined;
    }
    this.#report(publishes, outcomes.slice(creations.length), proposed);
  }

  /**
   * Returns the copy in stored form, or `undefined` if the message is unreadable or removed, which ends its delivery.
   */
  async #copyOf({ subscription, sequence, deliveries }: Letter): Promise<Uint8Array | undefined> {
    const { machine, reader, outbound } = this.#deps;
    const { name: channel } = subscription.channel;
    const subject = subjectOf(subscription);
    if (subject === undefined) return undefined;
    const consumer = subscription.group?.consumer;
    const isForStream = consumer?.config.dead_letter !== undefined ||
      isIndexed(machine.state.channels.get(subject));
    let copy: Uint8Array | undefined;
    await reader.read(channel, sequence, sequence, 1, (_sequence, buffer, start, end) => {
      const { fieldsStart, fieldsEnd } = splitStored(buffer, start, end);
      const original = buffer.slice(fieldsStart, fieldsEnd);
      const parts = new MessageParts();
      parts.find(buffer, start, end);
      const names = consumer && {
        stream: consumer.sub.channel.stream.config.name,
        consumer: consumer.name,
        subject: consumer.sub.channel.stream.contents.fixedSubject ??
          decodeText(buffer, parts.subjectStart, parts.subjectEnd),
      };
      const fields = fieldsUnder(new TextEncoder().encode(subject), original);
      parts.find(fields, 0, fields.length);
      const letter = { channel, sequence, deliveries, ...namesOf(subscription), ...names };
      const before = fields.subarray(parts.headersStart, parts.headersEnd);
      copy = withHeaders(fields, letterHeaders(letter, before, isForStream));
      return false;
    });
    if (copy === undefined) {
      machine.missing(subscription, sequence);
      outbound.perform(machine.takeEffects());
    }
    return copy;
  }

  #publish(letter: Letter, copy: Uint8Array): Publish | undefined {
    const { recorder, machine, clock } = this.#deps;
    const { subscription: { id: subscriptionId, channel: source }, sequence } = letter;
    const channel = this.#channelFor(letter);
    if (channel === undefined) return undefined;
    const target = machine.state.channels.get(channel);
    const refusal = target === undefined ? recorder.refusalOfChannel(channel) : refusalDuringRebuild(target);
    if (refusal !== undefined) {
      this.#failed(letter, refusal);
      return undefined;
    }
    const original = { channel: source.name, incarnation: source.incarnation, sequence, subscriptionId };
    return { kind: "publish", channel, time: clock.wall(), messages: packStored([copy]), original };
  }

  /** A letter from a work queue replaces its original, so it is always admitted and a full queue can drain. */
  #admit(letter: Letter, { channel, messages }: Publish, write: StreamWrite): boolean {
    const target = this.#deps.machine.state.channels.get(channel);
    if (target === undefined || letter.subscription.channel.stream?.config.retention === "workqueue") return true;
    const refusal = write.admit(target, messages.bytes.length);
    if (refusal !== undefined) this.#failed(letter, refusal.description);
    return refusal === undefined;
  }

  /** A consumer's own dead letters go to the stream that captures their subject. */
  #channelFor(letter: Letter): string | undefined {
    const { channel: source, group } = letter.subscription;
    const consumer = group?.consumer;
    const subject = consumer?.config.dead_letter;
    if (consumer === undefined || subject === undefined) return deadLetterChannelOf(source);
    const { streams, subjects } = accountState(this.#deps.machine.state, consumer.sub.channel.stream.account);
    const target = streams.get(subjects.findCovering(subject)?.value ?? "");
    if (target !== undefined && target !== source) return target.name;
    this.#failed(letter, "no other stream captures that subject");
    return undefined;
  }

  #report(publishes: readonly Publish[], outcomes: readonly Outcome[], letters: readonly Letter[]): void {
    const reasons = outcomes.map(reasonOfFailure);
    const failed = reasons.findIndex((reason) => reason !== undefined);
    if (failed >= 0) this.#failed(letters[failed]!, reasons[failed]!);
    const done = publishes.filter((_, i) => reasons[i] === undefined);
    for (const [to, copies] of Map.groupBy(done, ({ channel }) => channel)) {
      const originals = copies.map(({ original }) => `${JSON.stringify(original!.channel)} ${original!.sequence}`);
      this.#deps.log.notice(`Dead letters in ${channelLabel(to)} now: ${originals.join(", ")}`);
    }
  }

  /** Why moves have recently failed; empty if none has. */
  get problem(): string {
    const { at, text } = this.#problem ?? { at: -Infinity, text: "" };
    return this.#deps.clock.now() - at > PROBLEM_MEMORY ? "" : text;
  }

  #failed({ subscription, sequence }: Letter, reason: string): void {
    const { clock, log } = this.#deps;
    const isOwn = subscription.group?.consumer?.config.dead_letter !== undefined;
    const to = `${isOwn ? "on subject" : "in channel"} ${JSON.stringify(subjectOf(subscription) ?? "")}`;
    const from = channelLabel(subscription.channel.name);
    const text = `message ${sequence} of ${from} cannot become a dead letter ${to} yet: ${reason}`;
    if (text !== this.problem) log.error(`${text}. It is tried again`);
    this.#problem = { at: clock.now(), text };
  }
}

/** Returns the subject of the subscription's dead letters, which for STAN is a channel's name. */
function subjectOf({ group, channel }: Subscription): string | undefined {
  return group?.consumer?.config.dead_letter ?? deadLetterChannelOf(channel);
}

function reasonOfFailure(outcome: Outcome): string | undefined {
  if (isRefusal(outcome)) return outcome.text;
  const why = outcome.kind === "published" ? outcome.unstored?.[0]?.why : undefined;
  return why && ("description" in why ? why.description : "the stream takes it for a duplicate");
}

function keyOf({ subscription: { id, channel }, sequence }: Letter): string {
  return `${channel.incarnation}/${id}/${sequence}/${channel.name}`;
}

/** Whether the message is still unacknowledged, by this subscription or another member of its group. */
function isPending({ subscription: { pending, group }, sequence }: Letter): boolean {
  return pending.has(sequence) || group?.members.some((member) => member.pending.has(sequence)) === true;
}
