/**
 * Sends new subscriptions their retained messages, as fast as one connection takes them. They fill neither its queue,
 * its node's buffer nor the link to that node. A subscription's record says which are still owed, so the session's next
 * connection, or the next broker, continues.
 */
import { StoreFailed } from "../../ports/store.ts";
import type { MqttMessage } from "../../protocol/mqtt/mod.ts";
import type { Millis, Sequence } from "../../protocol/units.ts";
import { admitsEntry } from "./account_memory.ts";
import type { AccountParts } from "./account_parts.ts";
import type { Owed } from "./records.ts";
import type { Peer, Session, Subscription } from "./session.ts";
import { storeSubscription, updateSubscription } from "./subscription_records.ts";
import { recipientOf } from "./subscriptions.ts";
import { pacedBacklog } from "./link_limits.ts";

/** Other tasks run after a chunk of this size. */
const CHUNK_BYTES = 256 * 1024;
/** What a retained message counts for besides its bytes. */
const MESSAGE_BYTES = 512;
/** No retained message is added to a queue of this size. Each is a copy, which counts towards the storage limits. */
const QUEUED_BYTES = 8 * 1024 * 1024;
/** A queue gets this many more than its share of the deliveries. Further copies would delay the acks of all connections. */
const QUEUED_AHEAD = 32;
const READ_RETRY: Millis = 1_000;

/** How far one subscription has got on this connection. */
interface Progress {
  /** The next record to send; `Infinity` after the last. */
  next: Sequence;
  /** The subject of the next record, if that must follow queued messages. */
  behind?: string | undefined;
}

interface Chunk {
  /** Emptied when they are sent, because a SUBSCRIBE keeps its chunk while it waits for its next turn. */
  readonly messages: (readonly [Sequence, MqttMessage])[];
  readonly next: Sequence;
}

export class RetainedFeed {
  readonly #parts: AccountParts;
  readonly #peer: Peer;
  readonly #session: Session;
  /** By filter. */
  readonly #progress = new Map<string, Progress>();
  /** The bytes with QoS 0 that the node has not confirmed. */
  #castBytes = 0;
  /** What the node's next confirmation covers. */
  #asked: { readonly bytes: number; readonly reached: ReadonlyMap<Progress, Sequence> } | undefined;
  #isScheduled = false;

  constructor(parts: AccountParts, peer: Peer, session: Session) {
    this.#parts = parts;
    this.#peer = peer;
    this.#session = session;
  }

  static of(parts: AccountParts, peer: Peer, session: Session): RetainedFeed {
    return peer.feed ??= new RetainedFeed(parts, peer, session);
  }

  /** Called when a connection has got its session. */
  static resume(parts: AccountParts, peer: Peer, session: Session): void {
    for (const { filter, owed } of session.subscriptions.values()) {
      if (owed === undefined) continue;
      const feed = RetainedFeed.of(parts, peer, session);
      feed.#progress.set(filter, { next: owed.unconfirmed });
      feed.#continueLater();
    }
  }

  /** Reads the first chunk. Returns what sends that and stores the subscription. Rejects with StoreFailed. */
  async begin(subscription: Subscription, owed: Owed): Promise<() => void> {
    const progress: Progress = { next: owed.unconfirmed };
    const chunk = await this.#read(subscription, owed, progress);
    return () => {
      const rest = this.#send(subscription, owed, chunk);
      const isDone = chunk.next === Infinity;
      storeSubscription(this.#parts, { ...subscription, owed: isDone ? undefined : rest });
      if (isDone) this.#progress.delete(subscription.filter);
      else this.#progress.set(subscription.filter, { next: chunk.next });
    };
  }

  /** Sends one chunk. Returns whether another may follow now. Otherwise the feed continues by itself, or has ended. */
  async step(): Promise<boolean> {
    if (this.#peer.isGone || this.#peer.session !== this.#session) return false;
    for (const [filter, progress] of this.#progress) {
      const subscription = this.#session.subscriptions.get(filter);
      if (subscription?.owed === undefined) this.#progress.delete(filter);
      else if (progress.next < Infinity) return await this.#serve(subscription, subscription.owed, progress);
    }
    if (this.#progress.size > 0) this.#askNode();
    else if (this.#castBytes === 0 && this.#asked === undefined && this.#peer.feed === this) {
      this.#peer.feed = undefined;
    }
    return false;
  }

  /** The node has written most of what it had got when it was asked. */
  confirmed(): void {
    const asked = this.#asked;
    if (asked === undefined) return;
    this.#asked = undefined;
    this.#castBytes -= asked.bytes;
    for (const [filter, progress] of this.#progress) {
      const [subscription, unconfirmed] = [this.#session.subscriptions.get(filter), asked.reached.get(progress) ?? 0];
      if (subscription?.owed === undefined || unconfirmed <= subscription.owed.unconfirmed) continue;
      const owed = unconfirmed === Infinity ? undefined : { ...subscription.owed, unconfirmed };
      updateSubscription(this.#parts, { ...subscription, owed });
    }
    this.#continueLater();
  }

  async #serve(subscription: Subscription, owed: Owed, progress: Progress): Promise<boolean> {
    const { clock } = this.#parts;
    const crowded = this.#parts.memory.output.wait(0);
    if (crowded !== undefined) void crowded.then(() => this.#continueLater());
    else if (this.#castRoom <= 0) this.#askNode();
    else if (this.#queueRoom(subscription).some((room) => room <= 0) || this.#isBehind(progress.behind)) {
      this.#session.queue.onShorter = () => this.#continueLater();
    } else {
      try {
        const chunk = await this.#read(subscription, owed, progress);
        // A message of a NATS client may have overtaken one during the read.
        const rest = this.#send(
          subscription,
          this.#session.subscriptions.get(subscription.filter)?.owed ?? owed,
          chunk,
        );
        progress.next = chunk.next;
        if (subscription.qos > 0) updateSubscription(this.#parts, { ...subscription, owed: rest });
        return true;
      } catch (error) {
        if (!(error instanceof StoreFailed)) throw error;
        clock.wakeAt(clock.now() + READ_RETRY, () => this.#continueLater());
      }
    }
    return false;
  }

  /** A node of release 1.5.0 confirms nothing, and gets everything at once. */
  get #castRoom(): number {
    const { pacedBytes, link } = this.#peer;
    if (pacedBytes === undefined) return Infinity;
    const { retained: { unsentBytes }, deliveries, memory } = this.#parts;
    const isFull = link.backlog + unsentBytes > pacedBacklog(memory) || unsentBytes > deliveries.limit;
    return isFull ? 0 : pacedBytes - this.#castBytes;
  }

  get #maxBytes(): number {
    return this.#session.limit?.maxBytes ?? this.#parts.host.limits.maxQueuedBytes;
  }

  /** The other half of each limit is left for new messages. */
  #queueRoom({ qos }: Subscription): [count: number, bytes: number] {
    const { maxQueuedMessages } = this.#parts.host.limits;
    const { count, bytes } = this.#session.queue;
    if (qos === 0) return [Infinity, Infinity];
    const { deliveries, subscriptions } = this.#parts;
    const most = Math.min(maxQueuedMessages / 2, QUEUED_AHEAD + deliveries.window / (subscriptions.count + 1));
    return [most - count, Math.min(QUEUED_BYTES, this.#maxBytes / 2) - bytes];
  }

  async #read(subscription: Subscription, { end }: Owed, progress: Progress): Promise<Chunk> {
    const { retained, memory } = this.#parts;
    const [count, queueBytes] = this.#queueRoom(subscription);
    const messages: [Sequence, MqttMessage][] = [];
    progress.behind = undefined;
    let room = memory.output.wait(0) === undefined ? Math.min(CHUNK_BYTES, queueBytes, this.#castRoom) : 0;
    // One record more than can be sent shows where the next chunk begins.
    const most = Math.max(0, Math.ceil(Math.min(count, room / MESSAGE_BYTES)));
    const records = retained.matching(subscription.pattern, progress.next, end, most + 1).reverse();
    for (let sequence, left = most; room > 0 && left-- > 0 && (sequence = records.pop()) !== undefined;) {
      const message = await retained.read(sequence);
      if (message !== undefined && this.#isBehind(message.subject) && !this.#isQueued(subscription, message)) {
        records.push(sequence);
        progress.behind = message.subject;
        break;
      }
      room -= message === undefined ? MESSAGE_BYTES : sizeOf(message);
      if (message !== undefined) messages.push([sequence, message]);
    }
    return { messages, next: records.at(-1) ?? Infinity };
  }

  #isBehind(subject: string | undefined): boolean {
    return subject !== undefined && this.#session.queue.awaitedBy(subject) > 0;
  }

  /** A message that a limit keeps out of the queue is sent with QoS 0. */
  #isQueued(subscription: Subscription, message: MqttMessage): boolean {
    const { router } = this.#parts;
    const recipient = recipientOf(subscription, message);
    return recipient.qos > 0 && this.#session.queue.bytes + sizeOf(message) <= this.#maxBytes &&
      router.refusalOf({ ...message, retain: false }, [recipient]) === undefined &&
      admitsEntry(this.#parts.memory, this.#session.queue, message);
  }

  /** Returns what is owed afterwards. */
  #send(subscription: Subscription, owed: Owed, { messages, next }: Chunk): Owed {
    const { router, log } = this.#parts;
    const peer = this.#peer;
    const overtaken = new Set(owed.overtaken);
    for (const [sequence, message] of messages.splice(0)) {
      if (overtaken.has(sequence)) continue;
      const recipient = { ...recipientOf(subscription, message), retain: true };
      if (recipient.qos > 0 && sequence < owed.unqueued) continue;
      if (this.#isQueued(subscription, message)) router.routeAdmitted(message, [recipient]);
      else {
        this.#castBytes += sizeOf(message);
        this.#parts.retained.unsentBytes += sizeOf(message);
        log.after(() => {
          this.#parts.retained.unsentBytes -= sizeOf(message);
          peer.sendRetained(message, recipient.identifiers);
        });
      }
    }
    return { ...owed, unqueued: Math.max(owed.unqueued, Math.min(next, owed.end)) };
  }

  #askNode(): void {
    if (this.#asked !== undefined) return;
    const peer = this.#peer;
    const reached = new Map([...this.#progress.values()].map((progress) => [progress, progress.next]));
    this.#asked = { bytes: this.#castBytes, reached };
    if (peer.pacedBytes === undefined) this.confirmed();
    else this.#parts.log.after(() => peer.send({ kind: "drain", connection: peer.id }));
  }

  #continueLater(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#parts.schedule(async () => {
      this.#isScheduled = false;
      if (await this.step()) this.#continueLater();
    });
  }
}

function sizeOf({ subject, properties, payload }: MqttMessage): number {
  return MESSAGE_BYTES + subject.length + properties.length + payload.length;
}
