/** Stores one message for its recipients as one transaction, and delivers it when that is committed. */
import type { AccountTap } from "../../ports/mqtt.ts";
import { type MqttMessage, toNats } from "../../protocol/mqtt/mod.ts";
import type { Sequence } from "../../protocol/units.ts";
import type { AccountDependencies } from "./dependencies.ts";
import type { Queue } from "./queue.ts";
import { aged, type BodyRecord, encodeRecord, type Entry, Kind, RECORD_BYTES, recordSizeOf } from "./records.ts";
import { longSubjectMemoryOf, type Retained } from "./retained.ts";
import type { Record, SessionLog } from "./session_log.ts";
import type { Recipient } from "./subscriptions.ts";
import { admitsEntriesAtOnce, admitsEntry, refusalOfTopic } from "./account_memory.ts";
import type { Peer, Session } from "./session.ts";
import type { QueueExpiry } from "./queue_expiry.ts";
import type { TopicOrder } from "./topic_order.ts";
import { congestedBacklog } from "./link_limits.ts";

const EMPTY = new Uint8Array(0);
/** The most that a subscription identifier adds to an entry. */
const IDENTIFIER_BYTES = 10;
/** What a waiting message takes besides its bytes. */
const WAITING_BYTES = 512;

/** Called before a session that is owed retained messages gets a newer one on this subject. */
type Overtake = (session: Session, subject: string) => void;

type RouterDependencies = AccountDependencies & { readonly order: TopicOrder; readonly expiry: QueueExpiry };

export class Router {
  readonly #deps: RouterDependencies;
  readonly #tap: AccountTap;
  readonly #log: SessionLog;
  readonly #retained: Retained;
  readonly #overtake: Overtake;

  constructor(deps: RouterDependencies, tap: AccountTap, log: SessionLog, retained: Retained, overtake: Overtake) {
    this.#deps = deps;
    this.#tap = tap;
    this.#log = log;
    this.#retained = retained;
    this.#overtake = overtake;
  }

  /** Returns why the limits do not admit what the message would store. */
  refusalOf(message: MqttMessage, recipients: readonly Recipient[]): string | undefined {
    for (const { session: { limit } } of message.qos === 0 ? [] : recipients) {
      const refusal = limit?.refusalOf(message);
      if (refusal !== undefined) return refusal;
    }
    return this.#refusalToStore(message, recipients);
  }

  #refusalToStore(message: MqttMessage, recipients: readonly Recipient[]): string | undefined {
    const size = storageOf(message, recipients) + (message.qos === 2 ? RECORD_BYTES : 0);
    if (size === 0) return undefined;
    const freed = message.retain && message.payload.length === 0 ? this.#retained.sizeOf(message.subject) : 0;
    if (freed > 0) return this.#log.refusalToExchange(size, freed);
    const isNewTopic = isRetained(message) && !this.#retained.has(message.subject);
    return this.refusalToRetain(message) ?? this.#log.refusalToGrow(size) ??
      (isNewTopic ? refusalOfTopic(this.#deps.memory, this.#log, this.#retained, message) : undefined);
  }

  /** Returns why the limits on retained messages do not admit this one. */
  refusalToRetain(message: MqttMessage): string | undefined {
    if (!isRetained(message)) return undefined;
    const { limits: { maxRetained }, accountMemory } = this.#deps.host;
    const memory = longSubjectMemoryOf(message.subject);
    const lacksMemory = memory > 0 && this.#retained.longSubjectBytes + memory > accountMemory;
    if ((!lacksMemory && this.#retained.count < maxRetained) || this.#retained.has(message.subject)) return undefined;
    return lacksMemory
      ? `the account's long retained topics have reached ${Math.round(accountMemory / 2 ** 20)} MB of memory: ` +
        "delete some, or give the server more memory"
      : `the account has ${maxRetained} retained messages: delete some, or raise max_retained_messages`;
  }

  /** Returns why a recipient would miss the message. Otherwise its entries are admitted: see {@link routeAdmitted}. */
  refusalToQueue(message: MqttMessage, recipients: readonly Recipient[]): string | undefined {
    for (const { qos, session: { queue, record } } of recipients) {
      const limit = qos > 0 && record.bridge === undefined ? this.#exceededLimit(queue, message, false) : undefined;
      if (limit === undefined) continue;
      return `the queue of client ${JSON.stringify(record.clientId)} is full, so the consumer waits: ` +
        `connect the client, remove its session, or raise ${limit}`;
    }
  }

  /** Publishes to the NATS clients and streams of the account. */
  publishToNats(message: MqttMessage): void {
    if (this.#tap.isHeard(message.subject)) this.#tap.publish(message.subject, message.payload, toNats(message));
  }

  /**
   * Queues the message for the recipients with QoS 1 and 2, atomically with `closing`, and returns the sequence of that
   * record. A recipient whose queue is full does not get the message.
   */
  route(message: MqttMessage, recipients: readonly Recipient[], closing?: Record): Sequence {
    const hasMemory = admitsEntriesAtOnce(this.#deps.memory, message, recipients.length);
    return this.#route(message, recipients, closing, hasMemory);
  }

  /** As {@link route}, for a message that the memory has admitted, that is restored, or that moves from another queue. */
  routeAdmitted(message: MqttMessage, recipients: readonly Recipient[], closing?: Record): Sequence {
    return this.#route(message, recipients, closing, true);
  }

  #route(
    message: MqttMessage,
    recipients: readonly Recipient[],
    closing: Record | undefined,
    hasMemory: boolean,
  ): Sequence {
    const log = this.#log;
    const queued = recipients.filter((each) => each.qos > 0 && this.#hasSpace(each, message, hasMemory));
    // A bridge owes the remote the retained state, which a message without that flag does not replace.
    for (const each of queued) {
      if (each.isOwed === true && !isBridge(each)) this.#overtake(each.session, message.subject);
    }
    if (queued.length > 0) this.#enqueue(message, queued, closing === undefined ? 0 : 1);
    const sequence = closing === undefined ? 0 : log.append(...closing);
    if (queued.length < recipients.length) log.after(() => this.cast(message, recipients));
    return sequence;
  }

  /**
   * Queues a message whose publisher gets no ack for the bridges among its recipients. Unless one of them could send it at
   * once, it shares a later commit.
   */
  queueForBridges(message: MqttMessage, recipients: readonly Recipient[], sender: object): void {
    if (!recipients.some(isBridge)) return;
    const bridges = recipients.filter(isBridge);
    const refusal = this.#refusalToStore({ ...message, qos: 1, retain: false }, bridges);
    if (refusal !== undefined) return bridges.forEach(({ session }) => session.limit?.missed(refusal));
    const queued = bridges.filter(({ session }) => session.limit?.admit(message, false) ?? true);
    const isAwaited = queued.some(({ session: { peer, queue } }) => peer !== undefined && queue.count === 0);
    if (queued.length > 0) this.#enqueue(message, queued, 0, isAwaited || !this.#log.mayDefer ? undefined : sender);
  }

  /** As {@link route} for one recipient, whatever the limits. */
  copy(message: MqttMessage, recipient: Recipient, closing: Record): Sequence {
    this.#enqueue(message, [recipient], 1);
    return this.#log.append(...closing);
  }

  /** Sends the message to the recipients with QoS 0, behind their queued messages of its topic. */
  cast(message: MqttMessage, recipients: readonly Recipient[]): void {
    let copy: MqttMessage | undefined;
    const congested = congestedBacklog(this.#deps.memory);
    for (const recipient of recipients) {
      const { session, session: { peer } } = recipient;
      if (recipient.qos > 0 || peer === undefined) continue;
      if (peer.link.backlog > congested) {
        this.#drop("node", peer.link.node);
        continue;
      }
      const after = session.queue.awaitedBy(message.subject);
      if (after > 0 && !this.#hold(peer, recipient, copy ??= copyOf(message), after)) {
        this.#drop("client", session.record.clientId);
        continue;
      }
      if (recipient.isOwed === true) this.#overtake(session, message.subject);
      if (after === 0) send(peer, recipient, message);
    }
  }

  #hold(peer: Peer, recipient: Recipient, message: MqttMessage, after: Sequence): boolean {
    const { clock } = this.#deps;
    const since = clock.now();
    return recipient.session.queue.hold({
      after,
      size: WAITING_BYTES + recordSizeOf(message),
      send() {
        const current = aged(message, clock.now() - since);
        if (current.lifetime !== 0) send(peer, recipient, current);
      },
    });
  }

  #drop(slow: "node" | "client", name: string): void {
    this.#deps.counters.dropped++;
    const loss = slow === "node" ? "its clients miss" : "it misses";
    this.#deps.problems.error(() => `MQTT: ${slow} ${JSON.stringify(name)} is too slow, so ${loss} QoS 0 messages`);
  }

  /** With `sender` the records are deferred. */
  #enqueue(message: MqttMessage, recipients: readonly Recipient[], closing: number, sender?: object): void {
    const log = this.#log;
    const committed = () => {
      this.#deps.order.committed(message.subject, first + count);
      this.#deps.expiry.committed(first, message);
      for (const queued of offers) queued.entry.session.queue.offer(queued);
    };
    const append = (subject: string, data: Uint8Array) =>
      sender === undefined ? log.append(subject, data) : log.appendDeferred(subject, data);
    const count = recipients.reduce((sum, { qos }) => sum + qos, closing);
    const body = encodeRecord({ count } satisfies BodyRecord, message);
    const size = body.length;
    const first = sender === undefined
      ? append(Kind.body, body)
      : log.appendDeferred(Kind.body, body, { sender, committed });
    const offers = recipients.map((entry) => {
      const { queue } = entry.session;
      const sequence = append(queue.entrySubject, encodeEntry(entry));
      if (entry.qos === 2) append(queue.completionSubject, EMPTY);
      queue.added(size, entry.shared !== "");
      return { sequence, entry, message, size };
    });
    if (sender === undefined) log.after(committed);
  }

  /** Names the limit that keeps the message out of the queue. `doctor` then reports the queue as full. */
  #exceededLimit(queue: Queue, message: MqttMessage, hasMemory: boolean): string | undefined {
    const { payload } = message;
    const { maxQueuedMessages, maxQueuedBytes } = this.#deps.host.limits;
    const isLong = queue.count >= maxQueuedMessages;
    if (!isLong && queue.bytes + payload.length <= maxQueuedBytes) {
      queue.lacksMemory = !hasMemory && !admitsEntry(this.#deps.memory, queue, message);
      return queue.lacksMemory ? "the memory limit" : undefined;
    }
    queue.missedSize = payload.length;
    return isLong ? "max_queued_messages" : "max_queued_bytes";
  }

  #hasSpace({ session: { queue, record, limit: own } }: Recipient, message: MqttMessage, hasMemory: boolean): boolean {
    if (record.bridge !== undefined) return own?.admit(message, true) ?? true;
    const { counters, problems, account } = this.#deps;
    const limit = this.#exceededLimit(queue, message, hasMemory);
    if (limit === undefined) return true;
    counters.overflowed++;
    this.#deps.traffic.missed++;
    queue.missed++;
    problems.error(() =>
      `MQTT: the queue of client ${JSON.stringify(record.clientId)} in account ${JSON.stringify(account)} is full, ` +
      `so it misses new messages: connect it, or raise ${limit}`
    );
    return false;
  }
}

function send(peer: Peer, { retain, identifiers, group }: Recipient, message: MqttMessage): void {
  const connection = peer.id;
  peer.send({
    kind: "deliver",
    connection,
    message,
    qos: 0,
    retain,
    identifiers,
    group,
    sequence: 0,
    isDuplicate: false,
  });
}

/** A view would keep a whole input buffer alive. */
function copyOf(message: MqttMessage): MqttMessage {
  return { ...message, payload: new Uint8Array(message.payload), properties: new Uint8Array(message.properties) };
}

/** Returns about what the stream counts for the retained copy, the body and the entries of a message. */
export function storageOf(message: MqttMessage, recipients: readonly Recipient[]): number {
  let entries = 0;
  for (const { qos, identifiers, shared } of recipients) {
    if (qos > 0) entries += qos * RECORD_BYTES + identifiers.length * IDENTIFIER_BYTES + shared.length;
  }
  const size = recordSizeOf(message);
  return (isRetained(message) ? size + message.subject.length : 0) + (entries > 0 ? size + entries : 0);
}

export function isBridge({ session }: Recipient): boolean {
  return session.record.bridge !== undefined;
}

function isRetained({ retain, payload }: MqttMessage): boolean {
  return retain && payload.length > 0;
}

/** Most entries are one of these, by QoS. */
export const PLAIN_ENTRIES = [0, 1, 2].map((qos) => encodeRecord({ qos, retain: false, identifiers: [], shared: "" }));

function encodeEntry({ qos, retain, identifiers, shared }: Entry): Uint8Array {
  const isPlain = !retain && identifiers.length === 0 && shared === "";
  return (isPlain ? PLAIN_ENTRIES[qos] : undefined) ?? encodeRecord({ qos, retain, identifiers, shared });
}
