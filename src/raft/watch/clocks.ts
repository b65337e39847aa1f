/**
 * Compares the members' wall clocks. Consensus never depends on them, but a leader must not expire messages if its
 * clock is wrong or if it was misled by another's.
 */
import type { Clock } from "../../ports/clock.ts";
import type { Log } from "../../ports/log.ts";
import type { Millis } from "../../protocol/units.ts";
import { type NodeId, quorumOf } from "../core/mod.ts";

/** Clocks agree if they differ by at most this much. */
const MAX_DIFFERENCE: Millis = 60_000;
/** A member's reading expires after this long. */
const READING_LIFETIME: Millis = 5000;
/** A smaller change of a wall clock against the monotonic clock is not logged. */
const MIN_JUMP: Millis = 10_000;
/** A clock that jumped is distrusted for this long, because several may be set at once, some of them wrongly. */
const DISTRUST_AFTER_JUMP: Millis = 60_000;

/** A wall clock relative to this node's monotonic clock. */
interface Reading {
  /** The wall time at monotonic time 0, which reveals a jump of this node's own clock at once. */
  readonly base: Millis;
  readonly at: Millis;
  /** The time of the last observed jump. */
  readonly jumpedAt: Millis;
}

export class Clocks {
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #others = new Map<NodeId, Reading>();
  readonly #warnedOf = new Set<NodeId>();
  #own: Reading;

  constructor(clock: Clock, log: Log) {
    this.#clock = clock;
    this.#log = log;
    this.#own = this.#reading(this.#wall);
  }

  /** Records a member's wall clock in Unix milliseconds. Releases that do not report it send 0. */
  heard(id: NodeId, wall: Millis): void {
    this.#lookAtOwn();
    if (wall === 0) return;
    const ahead = wall - this.#wall;
    this.#others.set(id, this.#reading(wall, this.#others.get(id)));
    if (Math.abs(ahead) <= MAX_DIFFERENCE) this.#warnedOf.delete(id);
    else if (!this.#warnedOf.has(id)) {
      this.#warnedOf.add(id);
      const by = `${Math.round(Math.abs(ahead) / 1000)} s ${ahead > 0 ? "ahead of" : "behind"}`;
      this.#log.warn(
        `the clock of node ${JSON.stringify(id)} is ${by} this node's: expiry waits until most clocks agree`,
      );
    }
  }

  /**
   * Whether a majority of `voters` are within a minute of this node, `self`, and none of those clocks jumped recently.
   */
  agree(voters: readonly NodeId[], self: NodeId): boolean {
    this.#lookAtOwn();
    const now = this.#clock.now();
    const agreeing = voters.filter((id) => {
      const reading = id === self ? this.#own : this.#others.get(id);
      if (
        reading === undefined || now - reading.at >= READING_LIFETIME || now - reading.jumpedAt < DISTRUST_AFTER_JUMP
      ) return false;
      return Math.abs(reading.base - this.#own.base) <= MAX_DIFFERENCE;
    });
    return agreeing.length >= quorumOf(voters.length);
  }

  /** Describes the members whose clocks disagree with that of this node, `self`. */
  skewsFrom(self: NodeId): string[] {
    const now = this.#clock.now();
    return [...this.#others].flatMap(([id, { base, at }]) => {
      const skew = Math.abs(base - this.#own.base);
      if (skew <= MAX_DIFFERENCE || now - at >= READING_LIFETIME) return [];
      const [a, b] = [id, self].sort().map((each) => JSON.stringify(each));
      return [`the clocks of nodes ${a} and ${b} are ${Math.round(skew / 1000)} s apart: set them right`];
    });
  }

  get #wall(): Millis {
    return Number(this.#clock.wall() / 1_000_000n);
  }

  #reading(wall: Millis, before?: Reading): Reading {
    const at = this.#clock.now();
    const base = wall - at;
    const hasJumped = before !== undefined && Math.abs(base - before.base) > MIN_JUMP;
    return { base, at, jumpedAt: hasJumped ? at : before?.jumpedAt ?? -Infinity };
  }

  #lookAtOwn(): void {
    const before = this.#own;
    this.#own = this.#reading(this.#wall, before);
    const by = this.#own.base - before.base;
    if (Math.abs(by) <= MIN_JUMP) return;
    this.#log.warn(
      `the wall clock of this node went ${by > 0 ? "forward" : "back"} by ${Math.round(Math.abs(by) / 1000)} s`,
    );
  }
}
