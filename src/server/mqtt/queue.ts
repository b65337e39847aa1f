/**
 * The messages with QoS 1 and 2 of one session, and their delivery in order. The entries stay in the stream and its
 * index; this object has only totals, and what is in flight to the present connection.
 */
import { type Clock, sleep } from "../../ports/clock.ts";
import type { Journal } from "../../ports/journal.ts";
import { StoreFailed } from "../../ports/store.ts";
import { allSupport, Feature } from "../../protocol/features.ts";
import { type BrokerEvent, type MqttMessage, packetIdOf, parseFilter } from "../../protocol/mqtt/mod.ts";
import { isLater, type Millis, type Sequence } from "../../protocol/units.ts";
import type { DeliveryMemory } from "./delivery_memory.ts";
import { holderOfId, substituteId, type Substitutes, substituteSubjectOf } from "./packet_ids.ts";
import { type Entry, Kind } from "./records.ts";
import type { SessionLog } from "./session_log.ts";
import type { MemoryAdmission } from "../memory/mod.ts";
import { type TopicOrder, type Waiting, WaitingMessages } from "./topic_order.ts";
import { pacedBacklog } from "./link_limits.ts";

const READ_RETRY: Millis = 1_000;
const LINK_RETRY: Millis = 20;

export interface QueueDependencies {
  readonly log: SessionLog;
  readonly order: TopicOrder;
  readonly deliveries: DeliveryMemory;
  readonly clock: Clock;
  readonly journal: Pick<Journal, "operationsVersion">;
  readonly memory: Pick<MemoryAdmission, "budget" | "output">;
  /** Reports an error that is not the store's. */
  readonly failed: (error: unknown) => void;
}

/** The connection that a queue delivers to. */
export interface Receiver {
  readonly id: number;
  readonly window: number;
  readonly windowBytes: number;
  readonly link?: { readonly backlog: number };
  send(event: BrokerEvent): void;
}

export interface Queued {
  readonly sequence: Sequence;
  readonly entry: Entry;
  readonly message: MqttMessage;
  /** What the message counts in {@link Queue.bytes}. */
  readonly size: number;
}

/** The delivery to one connection. */
interface Flow {
  readonly receiver: Receiver;
  /** The last entry that was sent or skipped. */
  cursor: Sequence;
  readonly inFlight: Map<Sequence, { readonly qos: number; size: number | undefined }>;
  bytes: number;
  /** Whether a read or a commit will continue the delivery. */
  isWaiting: boolean;
  /** Whether a timer will try again to record a packet identifier. */
  isRetrying?: boolean;
}

export class Queue {
  count = 0;
  bytes = 0;
  /** The messages that did not fit, and the size of the last one unless an entry was added or removed since. */
  missed = 0;
  missedSize = 0;
  /** Whether the memory has refused the last entry, and none was removed since. */
  lacksMemory = false;
  /** Whether an entry may be for a shared subscription. */
  mayHaveShared = false;
  /** No later entry has been sent to any connection. */
  sent: Sequence = 0;
  /** No later entry is committed. */
  committed: Sequence = 0;
  substitutes: Substitutes | undefined;
  /** Called once when an entry has been removed. */
  onShorter: (() => void) | undefined;
  readonly entrySubject: string;
  readonly completionSubject: string;
  readonly #deps: QueueDependencies;
  #flow: Flow | undefined;
  #waiting: WaitingMessages | undefined;

  constructor(deps: QueueDependencies, readonly session: number) {
    this.#deps = deps;
    this.entrySubject = `${Kind.entry}.${session}`;
    this.completionSubject = `${Kind.completion}.${session}`;
  }

  /** Counts an entry that has been appended. */
  added(size: number, isShared: boolean): void {
    this.mayHaveShared = isShared || (this.mayHaveShared && this.count > 0);
    this.missedSize = 0;
    this.count++;
    this.bytes += size;
  }

  /** Counts an entry that the stream had when it was recovered. */
  recovered(sequence: Sequence, size: number, isShared: boolean): void {
    this.added(size, isShared);
    this.committed = sequence;
  }

  /** Called when an entry is committed. It is sent from memory if it is the next one. */
  offer(queued: Queued): void {
    this.committed = queued.sequence;
    const flow = this.#flow;
    if (flow === undefined || flow.isWaiting) return;
    if (this.#next(flow) === queued.sequence) this.#send(flow, queued);
    else this.#continue(flow);
  }

  /** Begins with everything that is not acknowledged. */
  start(receiver: Receiver): void {
    const { log, deliveries } = this.#deps;
    this.#endFlow();
    const flow: Flow = this.#flow = { receiver, cursor: 0, inFlight: new Map(), bytes: 0, isWaiting: false };
    for (const completion of log.sequencesOf(this.completionSubject)) {
      const sequence = completion - 1;
      if (log.isRemoving(completion) || (log.index.has(sequence) && !log.isRemoving(sequence))) continue;
      flow.inFlight.set(sequence, { qos: 2, size: undefined });
      deliveries.hold(1);
      this.#release(flow, sequence);
    }
    this.#continue(flow);
  }

  stop(): void {
    this.#waiting?.drop();
    this.#endFlow();
    this.onShorter = this.#waiting = undefined;
  }

  #endFlow(): void {
    if (this.#flow !== undefined) this.#deps.deliveries.hold(-this.#flow.inFlight.size);
    this.#flow = undefined;
  }

  /** Returns the last entry that a message with QoS 0 must follow, or 0 if it may be sent now. */
  awaitedBy(subject: string): Sequence {
    const unsent = this.#firstUnsent();
    if (unsent === Infinity) return 0;
    const last = Math.min(this.committed, this.#deps.order.lastEntryOf(subject));
    return unsent <= last ? last : 0;
  }

  /** Keeps a message with QoS 0 for the present connection. Returns `false` if there is no space for it. */
  hold(message: Waiting): boolean {
    return (this.#waiting ??= new WaitingMessages(this.#deps.order)).add(message);
  }

  /** Removes a committed entry, unless its delivery has begun. */
  expire(sequence: Sequence, size: number): void {
    if (sequence > this.sent && !this.#deps.log.isRemoving(sequence)) this.withdraw({ sequence, size });
  }

  /** PUBREC. PUBREL follows the commit, because the client forgets the message then. */
  received(sequence: Sequence): void {
    const flow = this.#flow;
    if (flow?.inFlight.get(sequence)?.qos !== 2) return;
    this.#removeEntry(flow, sequence);
    this.#release(flow, sequence);
  }

  /** PUBACK, PUBCOMP, or a delivery that the node has dropped. */
  completed(sequence: Sequence): void {
    const flow = this.#flow;
    const delivery = flow?.inFlight.get(sequence);
    if (flow === undefined || delivery === undefined) return;
    this.#removeEntry(flow, sequence);
    if (delivery.qos === 2) this.#deps.log.discard(sequence + 1);
    this.#discardSubstitute(sequence);
    flow.inFlight.delete(sequence);
    this.#deps.deliveries.hold(-1);
    this.#continue(flow);
  }

  /** Whether the entry has been sent to the present connection, and is neither received nor completed. */
  isInFlight(sequence: Sequence): boolean {
    return this.#flow?.inFlight.get(sequence)?.size !== undefined;
  }

  /** Removes a committed entry that is not in flight. */
  withdraw({ sequence, size }: Pick<Queued, "sequence" | "size">): void {
    const { log } = this.#deps;
    this.#discard(sequence, size);
    this.#discardSubstitute(sequence);
    if (log.index.subjectAt(sequence + 1)?.name === this.completionSubject) log.discard(sequence + 1);
    this.#sendWaiting();
  }

  /** As {@link withdraw}. If the receiver may hold the packet identifier, the completion stays, and frees it later. */
  abandon(sequence: Sequence): void {
    const { log } = this.#deps;
    const size = log.sizeOfBody(log.bodyOf(sequence));
    const hasCompletion = log.index.subjectAt(sequence + 1)?.name === this.completionSubject;
    if (hasCompletion && sequence <= this.sent) this.#discard(sequence, size);
    else this.withdraw({ sequence, size });
  }

  /** Removes all committed records. */
  clear(): void {
    const { log } = this.#deps;
    for (const subject of [this.entrySubject, this.completionSubject, substituteSubjectOf(this)]) {
      log.discardAll(subject);
    }
  }

  /** Returns a committed entry with its message, or `undefined` if either is lost. Rejects with StoreFailed. */
  async read(sequence: Sequence): Promise<Queued | undefined> {
    const { log } = this.#deps;
    const body = log.bodyOf(sequence);
    const size = log.sizeOfBody(body);
    const message = await log.readBody(body, sequence);
    const entry = (await log.read<Entry>(sequence))?.fields;
    return message && entry && { sequence, entry, message, size };
  }

  #release(flow: Flow, sequence: Sequence): void {
    const { log } = this.#deps;
    if (log.isRemoving(sequence)) log.commitRemovals();
    const id = this.substitutes?.get(sequence)?.id;
    log.after(() => flow.receiver.send({ kind: "release", connection: flow.receiver.id, sequence, id }));
  }

  #removeEntry(flow: Flow, sequence: Sequence): void {
    const delivery = flow.inFlight.get(sequence);
    if (delivery?.size === undefined) return;
    flow.bytes -= delivery.size;
    this.#discard(sequence, delivery.size);
    delivery.size = undefined;
  }

  #discard(sequence: Sequence, size: number): void {
    this.#deps.log.discard(sequence);
    this.missedSize = 0;
    this.lacksMemory = false;
    this.count--;
    this.bytes -= size;
    this.onShorter?.();
    this.onShorter = undefined;
  }

  #discardSubstitute(sequence: Sequence): void {
    const substitute = this.substitutes?.get(sequence);
    if (substitute !== undefined) this.#deps.log.discard(substitute.record);
  }

  /** Returns the first committed entry that the present connection has not got, or `Infinity`. */
  #firstUnsent(): Sequence {
    const cursor = this.#flow?.cursor ?? 0;
    if (cursor >= this.committed) return Infinity;
    const { log, log: { index } } = this.#deps;
    let next = index.has(cursor) ? index.nextTo(cursor) : index.subject(this.entrySubject)?.firstFrom(cursor) ?? 0;
    for (; next > 0 && log.isRemoving(next); next = index.nextTo(next)) if (this.#flow) this.#flow.cursor = next;
    return next === 0 || next > this.committed ? Infinity : next;
  }

  #sendWaiting(): void {
    if (this.#waiting?.sendBefore(this.#firstUnsent()) === false) this.#waiting = undefined;
  }

  /** Returns the entry that may be sent now, or 0. */
  #next(flow: Flow): Sequence {
    const { log, deliveries } = this.#deps;
    const window = Math.min(flow.receiver.window, deliveries.window);
    if (flow.inFlight.size >= window || flow.bytes >= flow.receiver.windowBytes) return 0;
    const next = this.#firstUnsent();
    if (next === Infinity) return 0;
    const holder = this.substitutes?.has(next) === true ? 0 : holderOfId(log, this, packetIdOf(next), next);
    if (holder === 0) return next;
    this.#awaitId(flow, next, holder);
    return 0;
  }

  /** Continues when the holder of the entry's packet identifier is removed, or a substitute is committed. */
  #awaitId(flow: Flow, sequence: Sequence, holder: Sequence): void {
    const { log, journal, clock } = this.#deps;
    if (log.isRemoving(holder)) log.commitRemovals();
    else if (!log.isWritable || !allSupport(journal, Feature.substituteIds) || !substituteId(log, this, sequence)) {
      if (flow.isRetrying === true) return;
      flow.isRetrying = true;
      return void clock.wakeAt(clock.now() + READ_RETRY, () => (flow.isRetrying = false, this.#continue(flow)));
    }
    flow.isWaiting = true;
    log.after(() => this.#resume(flow));
  }

  #resume(flow: Flow): void {
    flow.isWaiting = false;
    this.#continue(flow);
  }

  #continue(flow: Flow): void {
    if (flow !== this.#flow || flow.isWaiting || this.#next(flow) === 0) return;
    flow.isWaiting = true;
    const started = this.#deps.deliveries.reads.run(() => this.#readNext(flow));
    if (isLater(started)) started.catch(this.#deps.failed);
  }

  #readNext(flow: Flow): void {
    flow.isWaiting = false;
    const sequence = flow === this.#flow ? this.#next(flow) : 0;
    if (sequence === 0) return;
    flow.isWaiting = true;
    const { log, clock, failed } = this.#deps;
    const size = log.sizeOfBody(log.bodyOf(sequence));
    const crowded = this.#waitToRead(flow, size);
    if (crowded !== undefined) return void crowded.then(() => this.#resume(flow)).catch(failed);
    this.read(sequence).then((queued) => {
      if (flow !== this.#flow) return;
      // The entry may have expired during the read.
      if (this.#firstUnsent() !== sequence) return this.#resume(flow);
      // A delivery that has begun must end, or the client would take a later message with its identifier for it.
      if (queued !== undefined && (queued.message.lifetime !== 0 || sequence <= this.sent)) this.#send(flow, queued);
      else this.withdraw({ sequence, size });
      this.#resume(flow);
    }).catch((error: unknown) => {
      if (error instanceof StoreFailed) clock.wakeAt(clock.now() + READ_RETRY, () => this.#resume(flow));
      else failed(error);
    });
  }

  /** A message is read only as fast as the clients, or the link to their node, take the earlier ones. */
  #waitToRead({ receiver: { link } }: Flow, size: number): Promise<void> | undefined {
    const { memory, clock } = this.#deps;
    return (link?.backlog ?? 0) > pacedBacklog(memory) ? sleep(clock, LINK_RETRY) : memory.output.wait(size);
  }

  #send(flow: Flow, { sequence, entry: { qos, retain, identifiers, shared }, message, size }: Queued): void {
    const isDuplicate = sequence <= this.sent;
    this.sent = Math.max(this.sent, sequence);
    flow.cursor = sequence;
    flow.inFlight.set(sequence, { qos, size });
    this.#deps.deliveries.hold(1);
    flow.bytes += size;
    const group = shared === "" ? "" : parseFilter(shared)?.group ?? "";
    const connection = flow.receiver.id;
    flow.receiver.send({
      kind: "deliver",
      connection,
      message,
      qos,
      retain,
      identifiers,
      group,
      sequence,
      id: this.substitutes?.get(sequence)?.id,
      isDuplicate,
    });
    this.#sendWaiting();
  }
}
