/**
 * Detects a failed leader before the election timeout. The leader counts as gone if NATS reports no responders on its
 * subject: twice after some missed heartbeats, or once after its direct link broke. It also counts as gone if neither
 * NATS nor the link has carried anything for a whole lease. This is only a hint, which starts an election but never
 * decides one.
 */
import { type Cancel, type Clock, sleep } from "../../ports/clock.ts";
import type { Millis } from "../../protocol/units.ts";
import type { DirectLinks } from "../links/mod.ts";
import type { Transport } from "../wire/mod.ts";

export interface LeaderProbeDependencies {
  readonly transport: Transport;
  readonly clock: Clock;
  /** Absent if direct links are disabled. */
  readonly direct: Pick<DirectLinks, "ask" | "silence"> | undefined;
  /** The leader that this node follows; empty when it leads or knows none. */
  leader(): string;
  /** Returns the time of the leader's last message. */
  heardAt(): Millis;
  /** The leader has no subscriber or is paused. */
  gone(leader: string): void;
}

/** The silence after which the leader is probed, and the silence after which its lease has expired. */
export interface ProbeTimes {
  readonly suspicious: Millis;
  readonly silenced: Millis;
}

/** The probe interval while the leader is silent. */
const SILENCE_INTERVAL: Millis = 20;
const PROBE_INTERVAL: Millis = 30;
const PROBE_TIMEOUT: Millis = 50;
/** The probe interval after a link broke. Probing repeats, because NATS may notice the failure slightly later. */
const URGENT_INTERVAL: Millis = 10;
const URGENT_DURATION: Millis = 200;

export class LeaderProbe {
  readonly #deps: LeaderProbeDependencies;
  readonly #times: ProbeTimes;
  #cancel: Cancel | undefined;
  #isProbing = false;
  #isUrgent = false;
  #stopped = false;

  constructor(deps: LeaderProbeDependencies, times: ProbeTimes) {
    this.#deps = deps;
    this.#times = times;
  }

  /** Called at each tick of the node, so that no timer runs while the leader is heard. */
  check(): void {
    if (this.#cancel !== undefined || this.#stopped || !this.#isSilent) return;
    const { clock } = this.#deps;
    this.#cancel = clock.wakeAt(clock.now() + SILENCE_INTERVAL, () => {
      this.#cancel = undefined;
      this.check();
    });
    this.#look();
  }

  /** Probes at once, because another node suspects the leader. */
  probe(): void {
    if (!this.#isProbing && !this.#stopped) void this.#probe(this.#deps.leader());
  }

  /** A direct link to `nodeId` broke. That happens when its process ends, but also for other reasons. */
  linkBroken(nodeId: string): void {
    if (nodeId === this.#deps.leader() && !this.#isUrgent && !this.#stopped) void this.#probeUrgently(nodeId);
  }

  stop(): void {
    this.#stopped = true;
    this.#cancel?.();
  }

  get #isSilent(): boolean {
    const { clock, leader, heardAt } = this.#deps;
    return leader() !== "" && clock.now() - heardAt() > this.#times.suspicious;
  }

  #look(): void {
    const { clock, leader: leaderOf, heardAt, direct, gone } = this.#deps;
    const { suspicious, silenced } = this.#times;
    const leader = leaderOf();
    direct?.ask(leader);
    const isStalled = clock.now() - heardAt() >= silenced && (direct?.silence(leader) ?? 0) >= suspicious;
    if (isStalled) gone(leader);
    else this.probe();
  }

  async #probe(leader: string): Promise<void> {
    if (leader === "") return;
    const { transport, clock } = this.#deps;
    this.#isProbing = true;
    try {
      for (let count = 0; count < 2; count++) {
        if (count > 0) await sleep(clock, PROBE_INTERVAL);
        const response = await transport.probe(leader, PROBE_TIMEOUT);
        if (response.kind !== "no responders" || this.#stopped || this.#deps.leader() !== leader) return;
      }
      this.#deps.gone(leader);
    } finally {
      this.#isProbing = false;
    }
  }

  /** Probes without waiting for earlier probes, which may have been routed to the dead process. */
  async #probeUrgently(leader: string): Promise<void> {
    const { transport, clock } = this.#deps;
    this.#isUrgent = true;
    const end = clock.now() + URGENT_DURATION;
    const isOver = () => !this.#isUrgent || this.#stopped || this.#deps.leader() !== leader;
    while (clock.now() < end && !isOver()) {
      void transport.probe(leader, URGENT_DURATION).then((response) => {
        if (response.kind !== "no responders" || isOver()) return;
        this.#isUrgent = false;
        this.#deps.gone(leader);
      });
      await sleep(clock, URGENT_INTERVAL);
    }
    this.#isUrgent = false;
  }
}
