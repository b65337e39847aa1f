/**
 * What the other members have announced about their release. A process announces itself before it becomes a member, so
 * its announcement is retained until then: otherwise a new cluster would look like one that is being upgraded.
 */
import type { Clock } from "../ports/clock.ts";
import type { Millis } from "../protocol/units.ts";
import type { Presence } from "./members/mod.ts";
import type { Roster } from "./roster.ts";

export type Announcement = Pick<Presence, "nodeId" | "incarnation" | "operations" | "statusPage">;

const NON_MEMBERS_MAX = 256;
const SURVEY_INTERVAL_MIN: Millis = 200;

export class Announcements {
  readonly #roster: Pick<Roster, "has">;
  readonly #members = new Map<string, Announcement>();
  /** By node id, oldest first. */
  readonly #nonMembers = new Map<string, Announcement>();
  /** By node id, oldest first. */
  readonly #processes = new Map<string, { readonly boot: string; readonly since: Millis }>();
  #surveyedAt: Millis = -Infinity;

  constructor(roster: Pick<Roster, "has">) {
    this.#roster = roster;
  }

  heard({ nodeId, incarnation, operations, statusPage }: Announcement): void {
    const isMember = this.#roster.has(nodeId, incarnation);
    if (!isMember || this.#nonMembers.get(nodeId)?.incarnation === incarnation) this.#nonMembers.delete(nodeId);
    (isMember ? this.#members : this.#nonMembers).set(nodeId, { nodeId, incarnation, operations, statusPage });
    if (this.#nonMembers.size > NON_MEMBERS_MAX) this.#nonMembers.delete(this.#nonMembers.keys().next().value!);
  }

  heardProcess({ nodeId, boot }: Pick<Presence, "nodeId" | "boot">, now: Millis): void {
    if (this.#processes.get(nodeId)?.boot === boot) return;
    this.#processes.delete(nodeId);
    this.#processes.set(nodeId, { boot, since: now });
    const [oldest = ""] = this.#processes.keys();
    if (this.#processes.size > NON_MEMBERS_MAX) this.#processes.delete(oldest);
  }

  knownSince(nodeId: string): Millis | undefined {
    return this.#processes.get(nodeId)?.since;
  }

  /** Returns the latest announcement of the member with this id. */
  of(nodeId: string): Announcement | undefined {
    const earlier = this.#nonMembers.get(nodeId);
    if (earlier !== undefined && this.#roster.has(nodeId, earlier.incarnation)) this.heard(earlier);
    return this.#members.get(nodeId);
  }

  /** Returns whether to survey now, because a node sends Raft messages although its announcement has not arrived. */
  needsSurvey(sender: string, clock: Pick<Clock, "now">): boolean {
    if (this.of(sender) !== undefined || this.#nonMembers.has(sender)) return false;
    if (clock.now() - this.#surveyedAt < SURVEY_INTERVAL_MIN) return false;
    this.#surveyedAt = clock.now();
    return true;
  }
}
