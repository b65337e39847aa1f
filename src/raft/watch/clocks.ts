/** Reports the members whose wall clocks differ from this node's, and steps of this node's own. */
import type { Clock } from "../../ports/clock.ts";
import type { Log } from "../../ports/log.ts";
import type { Millis } from "../../protocol/units.ts";
import type { NodeId } from "../core/mod.ts";

/** Clocks agree if they differ by at most this much. */
const MAX_DIFFERENCE: Millis = 60_000;
/** A member's reading expires after this long. */
const READING_LIFETIME: Millis = 5000;
/** A smaller change of a wall clock against the monotonic clock is not logged. */
const MIN_JUMP: Millis = 10_000;

/** A wall clock relative to this node's monotonic clock. */
interface Reading {
  /** The wall time at monotonic time 0, which reveals a jump of this node's own clock at once. */
  readonly base: Millis;
  readonly at: Millis;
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
    this.#others.set(id, this.#reading(wall));
    if (Math.abs(ahead) <= MAX_DIFFERENCE) this.#warnedOf.delete(id);
    else if (!this.#warnedOf.has(id)) {
      this.#warnedOf.add(id);
      const by = `${Math.round(Math.abs(ahead) / 1000)} s ${ahead > 0 ? "ahead of" : "behind"}`;
      this.#log.warn(
        `the clock of node ${JSON.stringify(id)} is ${by} this node's: the cluster follows most clocks`,
      );
    }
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

  #reading(wall: Millis): Reading {
    const at = this.#clock.now();
    return { base: wall - at, at };
  }

  #lookAtOwn(): void {
    const before = this.#own;
    this.#own = this.#reading(this.#wall);
    const by = this.#own.base - before.base;
    if (Math.abs(by) <= MIN_JUMP) return;
    this.#log.warn(
      `the wall clock of this node went ${by > 0 ? "forward" : "back"} by ${Math.round(Math.abs(by) / 1000)} s`,
    );
  }
}
