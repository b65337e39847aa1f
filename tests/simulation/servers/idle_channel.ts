/**
 * The invariants of a channel that is deleted after inactivity and recreated on its next use. Each incarnation begins
 * at sequence 1.
 */
import { StoreFailed } from "../../../src/ports/store.ts";
import { MsgProto } from "../../../src/protocol/messages/client_messages.ts";
import { limitsOf } from "../../../src/protocol/limits.ts";
import type { Millis, Sequence } from "../../../src/protocol/units.ts";
import { Violation } from "../simulation.ts";
import type { Host } from "./host.ts";

export const IDLE = "idle";

/** Allows for clocks that run up to 10 % fast. */
const DRIFT_MARGIN = 0.85;

interface Place {
  /** The incarnation. */
  readonly life: number;
  readonly sequence: Sequence;
}

/** An observation of the channel on a leader. */
interface Sight {
  /** Process and term. */
  readonly leadership: string;
  readonly life: number;
  /** The inactivity limit. */
  readonly limit: Millis;
}

/** What a subscriber received in the latest incarnation that it knows. */
export interface IdleReception {
  life: number;
  readonly payloads: Map<Sequence, string>;
}

const decoder = new TextDecoder();

export class IdleChannel {
  readonly #clock: { now(): Millis };
  /** The channel of each attempted publish, by payload. */
  readonly #attempted: ReadonlyMap<string, string>;
  readonly #places = new Map<string, Place>();
  readonly #payloads = new Map<string, string>();
  /** When a new message was last stored. */
  #usedAt = -Infinity;
  #sight: Sight | undefined;
  /** Whether a client wants to be subscribed at the end. */
  isWanted = false;

  constructor(clock: { now(): Millis }, attempted: ReadonlyMap<string, string>) {
    this.#clock = clock;
    this.#attempted = attempted;
  }

  isFor(payload: string): boolean {
    return this.#attempted.get(payload) === IDLE;
  }

  /**
   * Checks an active `host`: a leader's messages must match, and it may delete the channel only after inactivity.
   * Returns whether it deleted the channel.
   */
  looked(host: Host): boolean {
    const { machine } = host.node!.server!;
    if (!machine.leading) return false;
    this.compare(host);
    const before = this.#sight;
    const leadership = `${host.name}/${host.boot}/${host.seen.term}`;
    const channel = machine.state.channels.get(IDLE);
    const { maxInactivity } = limitsOf(IDLE, machine.state.limits);
    const sight = { leadership, life: channel?.incarnation ?? 0, limit: Number(maxInactivity) / 1e6 };
    this.#sight = sight;
    if (before?.leadership !== leadership || before.life === 0 || before.life === sight.life) return false;
    this.#deleted(host, before.limit === 0 ? sight.limit : Math.min(before.limit, sight.limit || Infinity));
    return true;
  }

  #deleted({ name }: Host, limit: Millis): void {
    if (limit === 0) throw new Violation("stored once", `${name} deletes ${IDLE}, which may idle for ever`);
    const unused = this.#clock.now() - this.#usedAt;
    if (unused >= limit * DRIFT_MARGIN) return;
    throw new Violation("stored once", `${name} deletes ${IDLE}, used ${unused} ms ago, after ${limit} ms`);
  }

  /** An acknowledged message must be in the latest incarnation of the channel. */
  acknowledged(host: Host, payload: string): void {
    if (!this.compare(host)) return;
    if (!this.#places.has(payload)) {
      throw new Violation(
        "stored once",
        `${host.name} acknowledges "${payload.slice(0, 30)}", which is not in ${IDLE}`,
      );
    }
  }

  /**
   * Checks that a node stores each message at the same position as all others. The node must have applied all that it
   * stores, so it is the leader or idle. Returns whether the store was readable.
   */
  compare(host: Host): boolean {
    const { recorder, machine } = host.node!.server!;
    const channel = machine.state.channels.get(IDLE);
    const messages = recorder.channels.get(IDLE)?.messages;
    if (channel === undefined || messages === undefined) return true;
    const key = `${IDLE}/${channel.incarnation}`;
    const from = Math.max((host.compared.get(key) ?? 0) + 1, messages.first);
    // The store may be a step ahead.
    const to = Math.min(channel.last, messages.last);
    if (to < from) return true;
    try {
      messages.read(from, to, Infinity, (sequence, buffer, start, end) => {
        const payload = decoder.decode(MsgProto.decode(buffer, start, end).data);
        this.#stored(host, payload, { life: channel.incarnation, sequence });
        return true;
      });
    } catch (error) {
      // Bit rot is detected on read, and the machine may crash at any step, including this one.
      const isExcused = !host.up || host.isRotten || host.files.failsRead !== undefined;
      if (!isExcused || !(error instanceof StoreFailed)) throw error;
      return false;
    }
    host.compared.set(key, to);
    return true;
  }

  #stored({ name }: Host, payload: string, { life, sequence }: Place): void {
    const place = `${IDLE} ${sequence} in life ${life}`;
    const text = `"${payload.slice(0, 30)}"`;
    if (!this.isFor(payload)) {
      throw new Violation("stored once", `${name} stores ${text}, nobody sent that to ${IDLE}`);
    }
    const other = this.#payloads.get(place) ?? payload;
    if (other !== payload) {
      throw new Violation(
        "state machine safety",
        `${name} stores ${text} as ${place}, which is "${other.slice(0, 30)}"`,
      );
    }
    const known = this.#places.get(payload);
    if (known !== undefined && (known.life !== life || known.sequence !== sequence)) {
      throw new Violation("stored once", `${text} is ${known.sequence} in life ${known.life} and ${place}`);
    }
    if (known === undefined) this.#usedAt = this.#clock.now();
    this.#payloads.set(place, payload);
    this.#places.set(payload, { life, sequence });
  }

  /** Records a delivery to a subscriber, and discards those of earlier incarnations. */
  received(name: string, reception: IdleReception, sequence: Sequence, payload: string): void {
    const place = this.#places.get(payload);
    if (place?.sequence !== sequence) {
      const known = place === undefined ? "nowhere" : `${place.sequence}`;
      throw new Violation(
        "state machine safety",
        `${name} got "${payload.slice(0, 30)}" as ${IDLE} ${sequence}, which is ${known}`,
      );
    }
    if (place.life < reception.life) return;
    if (place.life > reception.life) reception.payloads.clear();
    reception.life = place.life;
    reception.payloads.set(sequence, payload);
  }

  /** After healing, the channel must exist exactly if it has subscribers, and be equal on all nodes. */
  isSettled(leader: Host, hosts: Iterable<Host>): boolean {
    const { state } = leader.node!.server!.machine;
    const channel = state.channels.get(IDLE);
    if (this.isWanted && (channel?.byAckInbox.size ?? 0) === 0) return false;
    const isLimited = limitsOf(IDLE, state.limits).maxInactivity > 0n;
    if (isLimited && channel?.byAckInbox.size === 0) return false;
    for (const host of hosts) {
      const { recorder, machine } = host.node!.server!;
      const own = machine.state.channels.get(IDLE);
      if (own?.incarnation !== channel?.incarnation) return false;
      if ((recorder.channels.get(IDLE)?.messages.last ?? 0) !== (channel?.last ?? 0)) return false;
    }
    return true;
  }

  /** Returns whether a subscriber has received all of the channel's messages. */
  isComplete(leader: Host, { life, payloads }: IdleReception): boolean {
    const { recorder, machine } = leader.node!.server!;
    const channel = machine.state.channels.get(IDLE);
    const messages = recorder.channels.get(IDLE)?.messages;
    if (channel === undefined || messages === undefined) return true;
    for (let i = messages.last; i >= Math.max(1, messages.first); i--) {
      if (life !== channel.incarnation || !payloads.has(i)) return false;
    }
    return true;
  }
}
