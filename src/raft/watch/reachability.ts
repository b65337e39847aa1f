/**
 * Finds the members that a follower cannot reach although the leader can. Replication does not use that path, but the next
 * election does, and so do the clients of the two nodes.
 */
import type { Clock } from "../../ports/clock.ts";
import type { Millis } from "../../protocol/units.ts";
import type { NodeId } from "../core/mod.ts";
import type { Discovery } from "../members/mod.ts";

/** Longer than the interval of a follower's surveys of the clocks, so a healthy cluster needs no further surveys. */
const SILENCE_MAX: Millis = 12_000;
const SURVEY_DURATION: Millis = 1_500;
/** These surveys take longer than the leader needs to report a member that has stopped. */
const MISSES_MAX = 4;

export class Reachability {
  readonly #clock: Clock;
  readonly #discovery: Pick<Discovery, "survey">;
  readonly #heardAt = new Map<NodeId, Millis>();
  /** The consecutive surveys that each member has not replied to. */
  #misses = new Map<NodeId, number>();
  #isSurveying = false;

  constructor(clock: Clock, discovery: Pick<Discovery, "survey">) {
    this.#clock = clock;
    this.#discovery = discovery;
  }

  heard(id: NodeId): void {
    this.#heardAt.set(id, this.#clock.now());
    this.#misses.delete(id);
  }

  /** `expected`: the other followers that the leader reaches. Surveys them if one has been silent. */
  async check(expected: readonly NodeId[]): Promise<void> {
    const isSilent = (id: NodeId) => this.#clock.now() - (this.#heardAt.get(id) ?? -Infinity) > SILENCE_MAX;
    this.#misses = new Map([...this.#misses].filter(([id]) => expected.includes(id)));
    const silent = expected.filter(isSilent);
    if (this.#isSurveying || silent.length === 0) return;
    this.#isSurveying = true;
    await this.#discovery.survey(SURVEY_DURATION, () => !silent.some(isSilent), SURVEY_DURATION);
    this.#isSurveying = false;
    for (const id of silent.filter(isSilent)) this.#misses.set(id, (this.#misses.get(id) ?? 0) + 1);
  }

  get unreachable(): NodeId[] {
    return [...this.#misses].filter(([, misses]) => misses >= MISSES_MAX).map(([id]) => id);
  }
}
