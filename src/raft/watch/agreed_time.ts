/**
 * The time that the voters' wall clocks agree on. Every quorum has a clock that is right, so the true time lies between
 * the earliest and the latest clock of any quorum. Each survey yields such bounds. This node's time runs on its monotonic
 * clock, and moves only as far as the bounds demand, so no minority of wrong clocks can move it. Consensus never depends
 * on it.
 */
import type { Cancel, Clock, TimeBounds, TimeReport } from "../../ports/clock.ts";
import { assert } from "../../protocol/assert.ts";
import { type Millis, type Nanos, nanosFromMillis } from "../../protocol/units.ts";
import { type NodeId, quorumOf } from "../core/mod.ts";
import type { Discovery, Presence } from "../members/mod.ts";

export interface AgreedTimeDependencies {
  readonly clock: Clock;
  readonly self: NodeId;
  readonly discovery: Pick<Discovery, "survey">;
  voters(): readonly NodeId[];
}

/** Bounds that are this close become one time. A larger change of this node's own clock calls for a survey. */
const PRECISION: Nanos = 1_000_000_000n;
/** Nodes report whole milliseconds. */
const RESOLUTION: Nanos = 1_000_000n;
/** A node surveys the clocks if it has had no bounds for this long. A leader's other surveys usually suffice. */
const SURVEY_INTERVAL: Millis = 10_000;
const CHECK_INTERVAL: Millis = 1_000;
const SURVEY_DURATION: Millis = 1_000;

export class AgreedTime {
  readonly #deps: AgreedTimeDependencies;
  /** Each member's latest reply. It was written at some time between the start of the survey and its arrival. */
  readonly #replies = new Map<NodeId, TimeBounds & { readonly askedAt: Millis }>();
  readonly #reports = new Map<NodeId, TimeReport>();
  /** The list is replaced with each report. */
  reports: readonly TimeReport[] = [];
  readonly #startedAt: Millis;
  #bounds: TimeBounds | undefined;
  /** When a quorum was last heard, and this node's own clock then. */
  #heard = { at: -Infinity, own: 0n };
  #cancel: Cancel = () => {};

  constructor(deps: AgreedTimeDependencies) {
    this.#deps = deps;
    this.#startedAt = deps.clock.now();
  }

  /** `undefined` until a quorum has been heard. */
  get bounds(): TimeBounds | undefined {
    return this.#bounds;
  }

  /** The time for this node's presence, in Unix milliseconds; 0 while it is uncertain. */
  get announced(): number {
    const bounds = this.#bounds;
    if (bounds === undefined || bounds.earliest !== bounds.latest) return 0;
    return Math.max(0, Number((bounds.latest + nanosFromMillis(this.#deps.clock.now())) / RESOLUTION));
  }

  /** Whether this node may use its time without a survey. After a suspension its monotonic clock is behind. */
  get isCurrent(): boolean {
    const { at, own } = this.#heard;
    const moved = this.#own - own;
    return this.#deps.clock.now() - at < 2 * SURVEY_INTERVAL && moved <= PRECISION && -moved <= PRECISION;
  }

  start(): void {
    const { clock } = this.#deps;
    if (!this.isCurrent || clock.now() - this.#heard.at >= SURVEY_INTERVAL) void this.#surveyAll();
    this.#cancel = clock.wakeAt(clock.now() + CHECK_INTERVAL, () => this.start());
  }

  stop(): void {
    this.#cancel();
  }

  /** Asks for the clocks, and returns whether a quorum has replied. */
  async surveyQuorum(): Promise<boolean> {
    const { discovery, self, voters } = this.#deps;
    const isQuorum = (found: ReadonlyMap<string, Presence>) => {
      const ids = new Set([self, ...[...found.values()].map(({ nodeId }) => nodeId)]);
      return voters().filter((id) => ids.has(id)).length >= quorumOf(voters().length);
    };
    this.#compare(this.#deps.clock.now());
    return isQuorum(await discovery.survey(SURVEY_DURATION, isQuorum));
  }

  /** Takes a member's reply to a survey that began at `askedAt`. Releases that report no clock send 0. */
  heard({ nodeId, wall, time }: Pick<Presence, "nodeId" | "wall" | "time">, askedAt: Millis): void {
    const now = this.#deps.clock.now();
    const boundsOf = (millis: Millis) => ({
      earliest: nanosFromMillis(millis) - nanosFromMillis(now),
      latest: nanosFromMillis(millis) + RESOLUTION - nanosFromMillis(askedAt),
    });
    // The member may have heard clocks that this node cannot reach any more.
    if (time !== 0 && this.announced === 0) this.#moveInto(boundsOf(time));
    if (wall === 0) return;
    this.#replies.set(nodeId, { ...boundsOf(wall), askedAt });
    this.#compare(askedAt);
  }

  /** Takes the report in a member's reply to a survey that began at `askedAt`. */
  reported({ nodeId, age, trustedTime, clockSteps }: Presence, askedAt: Millis): void {
    const isOlder = trustedTime > 0 && age > this.#deps.clock.now() - this.#startedAt;
    const trusted = isOlder ? nanosFromMillis(trustedTime) + RESOLUTION - nanosFromMillis(askedAt) : undefined;
    const report = { trusted, steps: clockSteps, startedAt: this.#deps.clock.now() - age };
    this.reports = [...this.#reports.set(nodeId, report).values()];
  }

  async #surveyAll(): Promise<void> {
    this.#compare(this.#deps.clock.now());
    await this.#deps.discovery.survey(SURVEY_DURATION, undefined, SURVEY_DURATION);
  }

  /** Uses only replies since `askedAt`: a clock that was wrong earlier must not confirm one that is wrong now. */
  #compare(askedAt: Millis): void {
    const { clock, self } = this.#deps;
    const voters = this.#deps.voters();
    const own = this.#own;
    const clocks = voters.flatMap((id): TimeBounds[] => {
      const reply = this.#replies.get(id);
      return id === self
        ? [{ earliest: own, latest: own }]
        : reply !== undefined && reply.askedAt >= askedAt
        ? [reply]
        : [];
    });
    const quorum = quorumOf(voters.length);
    const earliest = clocks.map((each) => each.earliest).sort(ascending).at(-quorum);
    const latest = clocks.map((each) => each.latest).sort(ascending).at(quorum - 1);
    if (earliest === undefined || latest === undefined) return;
    assert(earliest <= latest, "any two quorums share a clock");
    this.#heard = { at: clock.now(), own };
    this.#moveInto({ earliest, latest });
  }

  #moveInto(found: TimeBounds): void {
    const before = this.#bounds ?? found;
    const moved = { earliest: clamp(before.earliest, found), latest: clamp(before.latest, found) };
    if (moved.latest - moved.earliest <= PRECISION) moved.earliest = moved.latest = clamp(this.#own, moved);
    this.#bounds = moved;
  }

  /** This node's wall clock, relative to its monotonic clock as all bounds are. */
  get #own(): Nanos {
    const { clock } = this.#deps;
    return clock.wall() - nanosFromMillis(clock.now());
  }
}

/** Returns the fields of a presence that carry this node's report. */
export function announcedReport(
  report: TimeReport | undefined,
  now: Millis,
): Pick<Presence, "trustedTime" | "clockSteps"> {
  const trusted = report?.trusted === undefined ? 0n : report.trusted + nanosFromMillis(now);
  return { trustedTime: Math.max(0, Number(trusted / RESOLUTION)), clockSteps: report?.steps ?? "" };
}

function clamp(time: Nanos, { earliest, latest }: TimeBounds): Nanos {
  return time < earliest ? earliest : time > latest ? latest : time;
}

function ascending(a: Nanos, b: Nanos): number {
  return a < b ? -1 : a > b ? 1 : 0;
}
