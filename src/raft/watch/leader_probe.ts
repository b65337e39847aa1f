/**
 * Notices early that the leader is gone. NATS says that no one listens on the leader's subject: twice when it has been
 * silent for some heartbeats, or once when a direct link to it broke. Or its process stands still: no heartbeat came by way
 * of NATS, and no sign of life over the link, for as long as a lease lasts, so that it has none. Only a hint: it makes an
 * election begin, never decides one.
 */
import { type Cancel, type Clock, sleep } from "../../ports/clock.ts";
import type { Millis } from "../../protocol/units.ts";
import type { DirectLinks } from "../links/mod.ts";
import type { Transport } from "../wire/mod.ts";

export interface LeaderProbeDependencies {
  readonly transport: Transport;
  readonly clock: Clock;
  /** Absent where there are none. */
  readonly direct: Pick<DirectLinks, "ask" | "silence"> | undefined;
  /** The leader that this node follows; empty when it leads or knows none. */
  leader(): string;
  /** When the leader was last heard. */
  heardAt(): Millis;
  /** Nobody listens where the leader should, or it stands still. */
  gone(leader: string): void;
}

/** After how much silence the leader is asked for, and after how much it has no lease any more. */
export interface ProbeTimes {
  readonly suspicious: Millis;
  readonly silenced: Millis;
}

/** How often it is looked again while the leader is silent. */
const SILENCE_INTERVAL: Millis = 20;
const PROBE_INTERVAL: Millis = 30;
const PROBE_TIMEOUT: Millis = 50;
/** After a link broke NATS is asked this often, and for so long: it may notice a little later. */
const URGENT_INTERVAL: Millis = 10;
const URGENT_DURATION: Millis = 200;

export class LeaderProbe {
  readonly #parts: LeaderProbeDependencies;
  readonly #times: ProbeTimes;
  #cancel: Cancel = () => {};
  #isProbing = false;
  #isUrgent = false;
  #stopped = false;

  constructor(parts: LeaderProbeDependencies, times: ProbeTimes) {
    this.#parts = parts;
    this.#times = times;
    this.#schedule();
  }

  /** Somebody else is suspicious: looks now. */
  probe(): void {
    if (!this.#isProbing && !this.#stopped) void this.#probe(this.#parts.leader());
  }

  /** A direct link to `nodeId` broke: that of a process that ends does, but others may, too. */
  linkBroken(nodeId: string): void {
    if (nodeId === this.#parts.leader() && !this.#isUrgent && !this.#stopped) void this.#probeUrgently(nodeId);
  }

  stop(): void {
    this.#stopped = true;
    this.#cancel();
  }

  #schedule(): void {
    const { clock, leader, heardAt } = this.#parts;
    const now = clock.now();
    const { suspicious } = this.#times;
    // Just after the moment from which on it is silent, where it says nothing more.
    const calm = leader() === "" ? now + suspicious : heardAt() + suspicious + 1;
    this.#cancel = clock.wakeAt(this.#isSilent ? now + SILENCE_INTERVAL : Math.max(now + 1, calm), () => {
      if (this.#isSilent) this.#look();
      this.#schedule();
    });
  }

  get #isSilent(): boolean {
    const { clock, leader, heardAt } = this.#parts;
    return leader() !== "" && clock.now() - heardAt() > this.#times.suspicious;
  }

  #look(): void {
    const { clock, leader: leaderOf, heardAt, direct, gone } = this.#parts;
    const { suspicious, silenced } = this.#times;
    const leader = leaderOf();
    direct?.ask(leader);
    const standsStill = clock.now() - heardAt() >= silenced && (direct?.silence(leader) ?? 0) >= suspicious;
    if (standsStill) gone(leader);
    else this.probe();
  }

  async #probe(leader: string): Promise<void> {
    if (leader === "") return;
    const { transport, clock } = this.#parts;
    this.#isProbing = true;
    try {
      for (let count = 0; count < 2; count++) {
        if (count > 0) await sleep(clock, PROBE_INTERVAL);
        const answer = await transport.probe(leader, PROBE_TIMEOUT);
        if (answer.kind !== "no responders" || this.#stopped || this.#parts.leader() !== leader) return;
      }
      this.#parts.gone(leader);
    } finally {
      this.#isProbing = false;
    }
  }

  /** Asks again without waiting for the answer to an earlier question, which a process that is gone may have got. */
  async #probeUrgently(leader: string): Promise<void> {
    const { transport, clock } = this.#parts;
    this.#isUrgent = true;
    const end = clock.now() + URGENT_DURATION;
    const isOver = () => !this.#isUrgent || this.#stopped || this.#parts.leader() !== leader;
    while (clock.now() < end && !isOver()) {
      void transport.probe(leader, URGENT_DURATION).then((answer) => {
        if (answer.kind !== "no responders" || isOver()) return;
        this.#isUrgent = false;
        this.#parts.gone(leader);
      });
      await sleep(clock, URGENT_INTERVAL);
    }
    this.#isUrgent = false;
  }
}
