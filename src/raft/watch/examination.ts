/**
 * Gives `doctor` fresh evidence from the followers. The leader announces a number in its report. Each follower then
 * checks its hubs and its routes to the other voters, and repeats the number in its own report.
 */
import { type Clock, sleep } from "../../ports/clock.ts";
import { LEAF_REPLY_TIMEOUT } from "../../ports/leaf_links.ts";
import type { Millis } from "../../protocol/units.ts";
import type { NodeId } from "../core/mod.ts";
import type { Discovery, Presence } from "../members/mod.ts";

/** The part of a node's report that belongs to examinations. */
export interface ExaminationReport {
  /** The examination that a leader runs; 0 if it runs none. */
  readonly asked: number;
  /** The last examination that a follower has completed, and the voters that did not reply to it. */
  readonly completed: number;
  readonly unheard: readonly NodeId[];
}

export interface ExaminationDependencies {
  readonly clock: Clock;
  readonly discovery: Pick<Discovery, "survey" | "tell">;
  /** The voters other than this node. */
  others(): readonly NodeId[];
  /** Resolves when each connected hub has replied to a new ping, or is overdue. */
  pingHubs(): Promise<void>;
  /** Discards the cached report. */
  changed(): void;
}

export interface ExaminationResult {
  /** The voters that have not reported. */
  readonly absent: readonly NodeId[];
  /** The pairs of voters that have both reported, but of which the first does not reach the second. */
  readonly cut: readonly (readonly [from: NodeId, to: NodeId])[];
}

const SURVEY_DURATION: Millis = 2_000;
const DURATION_MAX: Millis = LEAF_REPLY_TIMEOUT + 800;
const POLL_INTERVAL: Millis = 20;
const REPEAT_INTERVAL: Millis = 250;
/** The operations version of the first release that takes part. */
const VERSION = 5;

export class Examinations {
  readonly #deps: ExaminationDependencies;
  /** `undefined` for a node of an earlier release. */
  readonly #reports = new Map<NodeId, ExaminationReport | undefined>();
  #asked = 0;
  #running = 0;
  #begun = 0;
  #completed: Omit<ExaminationReport, "asked"> = { completed: 0, unheard: [] };

  constructor(deps: ExaminationDependencies) {
    this.#deps = deps;
  }

  get report(): ExaminationReport {
    return { asked: this.#running > 0 ? this.#asked : 0, ...this.#completed };
  }

  heard({ nodeId, operations }: Pick<Presence, "nodeId" | "operations">, report: ExaminationReport): void {
    this.#reports.set(nodeId, operations < VERSION ? undefined : report);
    if (report.asked !== 0 && report.asked !== this.#begun) void this.#complete(this.#begun = report.asked);
  }

  /** Runs on the leader. It does not wait for the voters that `unresponsive` names. */
  async run(unresponsive: Promise<readonly NodeId[]>): Promise<ExaminationResult> {
    const { clock, discovery, others, changed } = this.#deps;
    // The number differs from those of earlier leaders.
    const first = this.#asked = Math.max(this.#asked + 1, Number(clock.wall() / 1_000n));
    const found = new Map<NodeId, readonly NodeId[]>();
    let down: readonly NodeId[] = [];
    void unresponsive.then((ids) => down = ids);
    const isAwaited = (id: NodeId) => {
      const report = this.#reports.get(id);
      if (report === undefined) return !this.#reports.has(id) && !down.includes(id);
      if (report.completed >= first && report.completed <= this.#asked) found.set(id, report.unheard);
      return !found.has(id) && !down.includes(id);
    };
    this.#running++;
    changed();
    const end = clock.now() + DURATION_MAX;
    let absent = others().filter(isAwaited);
    for (let toldAt = -Infinity; absent.length > 0 && clock.now() < end; absent = others().filter(isAwaited)) {
      if (clock.now() - toldAt >= REPEAT_INTERVAL) {
        toldAt = clock.now();
        void discovery.survey(REPEAT_INTERVAL, undefined, REPEAT_INTERVAL);
      }
      await sleep(clock, POLL_INTERVAL);
    }
    this.#running--;
    changed();
    const cut = [...found].flatMap(([id, unheard]) =>
      unheard.filter((to) => found.has(to)).map((to) => [id, to] as const)
    );
    return { absent, cut };
  }

  async #complete(number: number): Promise<void> {
    const { discovery, others, pingHubs, changed } = this.#deps;
    const missingFrom = (found: ReadonlyMap<string, Presence>) =>
      others().filter((id) => !found.values().some(({ nodeId }) => nodeId === id));
    const [found] = await Promise.all([
      discovery.survey(SURVEY_DURATION, (found) => missingFrom(found).length === 0),
      pingHubs(),
    ]);
    this.#completed = { completed: number, unheard: missingFrom(found) };
    changed();
    discovery.tell();
  }
}
