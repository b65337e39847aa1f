/**
 * A simulated network without delivery guarantees. Messages are not copied, so entries can later be compared by
 * identity. Links fail in one or both directions, and some messages arrive minutes late.
 */
import type { Message } from "../../src/raft/core/mod.ts";
import { decodeMessage, encodeMessage, NO_BOOT } from "../../src/raft/wire/wire_format.ts";
import { Malformed } from "../../src/protocol/bytes/varint.ts";
import type { EventQueue } from "./event_queue.ts";
import type { SeededRandom } from "../support/seeded_random.ts";

export interface NetworkFaults {
  /** The fraction of messages that are dropped. */
  drop: number;
  duplicate: number;
  /** The fraction of messages that arrive late, by up to `lateness` ms. */
  late: number;
  lateness: number;
  /** The fraction of messages that get a bit flipped or are truncated. */
  corrupt: number;
  /** The maximum normal delay, in ms. */
  delay: number;
}

export class RaftNetwork {
  readonly faults: NetworkFaults = { drop: 0, duplicate: 0, late: 0, lateness: 0, corrupt: 0, delay: 2 };
  /** Links that are cut, as `from>to`. */
  readonly cut = new Set<string>();
  readonly #queue: EventQueue;
  readonly #random: SeededRandom;
  readonly #deliver: (message: Message) => void;
  readonly #inFlight = new Map<Message["kind"], number>();
  /** Decodes a corrupt message with the production code. Tests of the simulator substitute a buggy version. */
  decode: (bytes: Uint8Array, clusterId: string) => { readonly message: Message } = decodeMessage;

  constructor(queue: EventQueue, random: SeededRandom, deliver: (message: Message) => void) {
    this.#queue = queue;
    this.#random = random;
    this.#deliver = deliver;
  }

  send(message: Message): void {
    const { faults } = this;
    if (this.cut.size > 0 && this.cut.has(`${message.from}>${message.to}`)) return;
    if (faults.drop > 0 && this.#random.chance(faults.drop)) return;
    this.#carry(message);
    if (faults.duplicate > 0 && this.#random.chance(faults.duplicate)) this.#carry(message);
  }

  #carry(message: Message): void {
    const { faults } = this;
    let delay = 0.1 + this.#random.below(faults.delay * 10 + 1) / 10;
    if (faults.late > 0 && this.#random.chance(faults.late)) delay += this.#random.below(faults.lateness);
    const { kind } = message;
    this.#inFlight.set(kind, this.inFlight(kind) + 1);
    const damages = faults.corrupt > 0 && this.#random.chance(faults.corrupt);
    this.#queue.after(delay, () => {
      this.#inFlight.set(kind, this.inFlight(kind) - 1);
      const arrived = damages ? this.#damaged(message) : message;
      if (arrived !== undefined) this.#deliver(arrived);
    });
  }

  /** Returns the number of messages of this kind in flight. */
  inFlight(kind: Message["kind"]): number {
    return this.#inFlight.get(kind) ?? 0;
  }

  /** Corrupts a message and returns what the receiver decodes, which should be nothing. */
  #damaged(message: Message): Message | undefined {
    const random = this.#random;
    let bytes = encodeMessage(message, { clusterId: "sim", fromBoot: NO_BOOT, toBoot: NO_BOOT, maxPayload: 0 }).slice();
    if (random.chance(0.3)) bytes = bytes.slice(0, random.below(bytes.length));
    else bytes[random.below(bytes.length)]! ^= 1 << random.below(8);
    try {
      return this.decode(bytes, "sim").message;
    } catch (error) {
      if (error instanceof Malformed) return undefined;
      throw error;
    }
  }

  /** Cuts all links between the two sides, or only those from `left` to `right`. */
  split(left: readonly string[], right: readonly string[], oneWay: boolean): void {
    for (const from of left) {
      for (const to of right) {
        this.cut.add(`${from}>${to}`);
        if (!oneWay) this.cut.add(`${to}>${from}`);
      }
    }
  }

  heal(): void {
    this.cut.clear();
    Object.assign(this.faults, { drop: 0, duplicate: 0, late: 0, corrupt: 0 });
  }
}
