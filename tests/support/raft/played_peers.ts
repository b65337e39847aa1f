/** One Raft core, whose peers the test plays message by message. */
import assert from "node:assert/strict";
import type { CoreOptions } from "../../../src/raft/core/core_options.ts";
import type { Membership } from "../../../src/raft/core/membership.ts";
import type { Message, SnapshotMark } from "../../../src/raft/core/messages.ts";
import { Node, summaryOf } from "./core_nodes.ts";

const TIMEOUTS = {
  heartbeatTimeout: 120,
  electionTimeout: 120,
  leaseTimeout: 50,
  heartbeatInterval: 12,
  commitInterval: 3,
  appendDelay: 0,
};

/** The values of the fields that a test leaves out. */
const DEFAULTS = {
  ...{ expected: "", identity: "x", founders: "", disk: "ok", sequence: 1, comparison: 0, entries: [] },
  ...{ commit: 0, commitTerm: 0, round: 1, sentAt: 0, successor: "", applied: 0, installing: 0, installingTerm: 0 },
  ...{ lastIndex: 3, lastTerm: 1, hint: false, transfer: false, guardTicks: 0, guardLeader: "" },
};

/** Each letter is a member, and a capital one is a learner. */
export function membersOf(letters: string): Membership {
  const member = (id: string, voter: boolean) => ({ id, incarnation: `${id}0`, voter });
  return { members: [...letters].map((each) => member(each.toLowerCase(), each === each.toLowerCase())) };
}

export function markOf(index: number, term = 1, members = "abc"): SnapshotMark {
  return { index, term, membership: { index: 1, membership: membersOf(members) }, identity: "x" };
}

/** A node in term 1 that has applied three entries. It is node a unless `options` say otherwise. */
export class PlayedNode extends Node {
  readonly #id: string;

  constructor(members = "abc", options: Partial<CoreOptions> = {}) {
    const log = { ...summaryOf(1, 1, 1), commit: 3, memberships: [{ index: 1, membership: membersOf(members) }] };
    super({
      id: "a",
      identity: "x",
      timeouts: TIMEOUTS,
      hardState: { term: 1, vote: "" },
      log,
      applied: 3,
      ...options,
    });
    this.#id = options.id ?? "a";
  }

  /** Steps a message of the current term, and returns the messages that follow from it. */
  hear(from: string, kind: Message["kind"], fields: object = {}): Message[] {
    this.perform();
    this.take();
    const header = { kind, from, incarnation: `${from}0`, to: this.#id, term: this.raft.term };
    this.raft.step({ ...DEFAULTS, ...header, ...fields } as unknown as Message);
    return this.output();
  }

  output(): Message[] {
    this.perform();
    return this.take();
  }

  /** Ticks until `condition` holds, and returns the number of ticks. */
  ticksUntil(condition: () => boolean): number {
    const begun = this.now;
    for (; !condition(); this.tick(1)) assert.ok(this.now < begun + 1_000, `never: ${condition}`);
    return this.now - begun;
  }

  /** Returns the ticks until the next message of this kind. */
  ticksTo(kind: Message["kind"]): number {
    this.output();
    return this.ticksUntil(() => this.sent.some((message) => message.kind === kind));
  }

  /** Follows `leader` with the regular timeout, which applies after the early pre-vote of a start. */
  follow(leader: string): this {
    if (this.now === 0) this.ticksTo("pre-vote");
    this.hear(leader, "heartbeat");
    return this;
  }

  /** Becomes a candidate of the next term. */
  campaign(voters = "b"): this {
    this.ticksUntil(() => this.raft.role === "pre-candidate");
    for (const id of voters) this.hear(id, "pre-vote reply", { reason: "granted", forTerm: this.raft.term + 1 });
    return this;
  }

  /** Becomes the leader of term 2, whose first entry, the fourth, the members `acknowledging` hold. */
  lead(acknowledging = "bc"): this {
    this.campaign().hear("b", "vote reply", { reason: "granted", forTerm: 2 });
    for (const id of acknowledging) this.hear(id, "append reply", { match: 4 });
    assert.equal(this.raft.role, "leader");
    return this;
  }

  /** Proposes an entry that the members `acknowledging` then hold. */
  add(acknowledging: string, bytes = 0): this {
    this.raft.propose("operations", [new Uint8Array(bytes)]);
    for (const id of acknowledging) this.hear(id, "append reply", { match: this.raft.lastIndex });
    this.perform();
    return this;
  }
}

/** Lists the kinds and the receivers of messages. */
export function routes(messages: readonly Message[]): string {
  return messages.map(({ kind, to }) => `${kind} ${to}`).join(", ");
}

/** Returns the values of some fields of each message. */
export function fieldsOf(messages: readonly Message[], ...names: string[]): unknown[] {
  return messages.flatMap((message) => names.map((name) => Reflect.get(message, name)));
}
