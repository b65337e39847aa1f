/**
 * Direct links between simulated servers, and their faults: links break, stall and slow down, so that messages on one
 * path overtake those on the other. They have their own random generator, so a simulation without links is unaffected.
 */
import type { Message } from "../../../../src/raft/core/mod.ts";
import { framesIn } from "../../../../src/raft/links/frames.ts";
import { READ_FRAME_BYTES } from "../../../../src/raft/wire/read_frames.ts";
import { decodeMessage } from "../../../../src/raft/wire/wire_format.ts";
import { SeededRandom } from "../../../support/seeded_random.ts";
import { SocketNet } from "../../../support/virtual/socket_net.ts";
import type { VirtualClock } from "../../../support/virtual/virtual_clock.ts";

/** The number of writes before a dialler's first frame: its handshake and its second proof. */
const HANDSHAKE_WRITES = 2;

export class LinkFaults {
  readonly sockets: SocketNet;
  readonly #clock: VirtualClock;
  readonly #random: SeededRandom;
  /** Nodes whose connections are currently stalled. */
  readonly #held = new Set<string>();
  /** The maximum message delay, in ms. */
  #slowness = 1;

  /** `sent` is called for each message that a node writes to a link. */
  constructor(clock: VirtualClock, seed: number, sent: (from: string, message: Message) => void) {
    const random = new SeededRandom(seed);
    this.#clock = clock;
    this.#random = random;
    this.sockets = new SocketNet(clock);
    this.sockets.delay = () => 0.1 + random.below(10 * this.#slowness) / 10;
    this.sockets.reaches = (from, to) => !this.#held.has(from) && !this.#held.has(to);
    this.sockets.onWrite = (from, bytes, count) => {
      if (count <= HANDSHAKE_WRITES) return;
      for (const frame of framesIn(bytes)) {
        const isMessage = frame.length > 0 && frame.length !== READ_FRAME_BYTES;
        if (isMessage) sent(from, decodeMessage(frame.slice(), "sim").message);
      }
    };
  }

  /** Returns a node's network for direct links, or `undefined` to simulate a release without links. */
  socketsFor(): SocketNet | undefined {
    return this.#random.chance(0.85) ? this.sockets : undefined;
  }

  /** Injects faults into the links of `names` while `goesOn` returns true. */
  plan(names: readonly string[], goesOn: () => boolean, note: (text: string) => void): void {
    const pause = this.#random.pick([40, 150, 600]);
    const next = () => {
      if (!goesOn()) return;
      note(`FAULT ${this.#problem(this.#random.pick(names))}`);
      this.#clock.wakeAt(this.#clock.now() + this.#random.between(1, 2 * pause), next);
    };
    this.#clock.wakeAt(this.#clock.now() + pause, next);
  }

  heal(): void {
    this.#held.clear();
    this.#slowness = 1;
  }

  #problem(name: string): string {
    const random = this.#random;
    const kind = random.pick(["break", "hold", "slow"]);
    if (kind === "break") this.sockets.break((from, to) => from === name || to === name);
    else if (kind === "slow") this.#slowness = random.pick([1, 5, 60]);
    else {
      this.#held.add(name);
      this.#clock.wakeAt(this.#clock.now() + random.pick([10, 100, 1500]), () => this.#held.delete(name));
    }
    return `${kind} links of ${name}`;
  }
}
