/**
 * What is wrong in a cluster, the same on every node: members tell their leader what they find, and the leader tells
 * all others, with what it sees itself.
 */
import type { Clock } from "../../ports/clock.ts";
import type { Replica } from "../../ports/journal.ts";
import type { Millis } from "../../protocol/units.ts";
import type { NodeId, PeerStatus } from "../core/mod.ts";
import type { Presence } from "../members/mod.ts";
import type { RaftNode } from "../node/mod.ts";
import type { Clocks } from "./clocks.ts";
import type { Divergence } from "./divergence.ts";
import type { MembershipWatch } from "./membership_watch.ts";
import { evenVotersWarning } from "./notices.ts";

export interface Findings {
  readonly alarms: readonly string[];
  /** Why the cluster stores nothing, though a node leads; empty: it does. */
  readonly failure: string;
  /** Members that do not answer, and for how many seconds. */
  readonly silent: readonly (readonly [id: NodeId, seconds: number])[];
}

export interface AlarmDependencies {
  readonly clock: Clock;
  readonly nodeId: NodeId;
  readonly node: RaftNode;
  readonly replica: Replica;
  readonly divergence: Divergence;
  readonly membershipWatch: MembershipWatch;
  readonly clocks: Clocks;
  /** What no node has any more, in words. */
  readonly losses: readonly string[];
}

const NOTHING: Findings = { alarms: [], failure: "", silent: [] };
/** A member is missed by its leader after so many ticks of silence. */
const MISSED_TICKS = 500;
/** What others found counts for so long after they have told it. */
const LIFETIME: Millis = 5_000;
/** It is told with every word about who is there. */
const TELLING_INTERVAL: Millis = 500;
const ALARMS_MAX = 50;

export class Alarms {
  readonly #parts: AlarmDependencies;
  readonly #heard = new Map<NodeId, { readonly findings: Findings; readonly at: Millis }>();
  #told = "";
  #toldAt: Millis = -Infinity;

  constructor(parts: AlarmDependencies) {
    this.#parts = parts;
  }

  /** A member says what it has found. */
  heard({ nodeId, findings }: Presence): void {
    this.#heard.set(nodeId, { findings: findingsIn(findings), at: this.#parts.clock.now() });
  }

  /** As this node knows them. */
  get present(): Findings {
    const { node: { raft }, nodeId } = this.#parts;
    const own = this.#own;
    const others = raft.leader === nodeId ? [...this.#heard.keys()] : [raft.leader];
    const found = others.map((id) => this.#of(id));
    const leading = raft.leader === nodeId ? own : found[0]!;
    const alarms = [...new Set([...own.alarms, ...found.flatMap((each) => each.alarms)])];
    return { alarms, failure: leading.failure, silent: leading.silent };
  }

  /** For the others: everything where this node leads, else what it has found itself. */
  get told(): string {
    const { clock, node: { raft }, nodeId } = this.#parts;
    // That no node leads is over when one hears it that does.
    if (raft.leader === "") return "";
    if (clock.now() - this.#toldAt < TELLING_INTERVAL) return this.#told;
    this.#toldAt = clock.now();
    const { alarms, ...rest } = raft.leader === nodeId ? this.present : { ...NOTHING, alarms: this.#own.alarms };
    const isNothing = alarms.length === 0 && rest.failure === "" && rest.silent.length === 0;
    return this.#told = isNothing ? "" : JSON.stringify({ alarms: alarms.slice(0, ALARMS_MAX), ...rest });
  }

  #of(id: NodeId): Findings {
    const heard = this.#heard.get(id);
    return heard === undefined || this.#parts.clock.now() - heard.at > LIFETIME ? NOTHING : heard.findings;
  }

  get #own(): Findings {
    const { node, nodeId, replica, divergence, membershipWatch, clocks, losses } = this.#parts;
    const { leader, peers, membership } = node.raft.status();
    const { failure, warnings } = replica.troubles;
    const lost = membershipWatch.lostState;
    // A leader compares its clock with those of all members, and tells them.
    const apart = leader === "" || leader === nodeId ? clocks.apartFrom(nodeId) : [];
    return {
      alarms: [
        ...(leader === "" ? ["no leader"] : []),
        ...(lost === undefined ? [] : [lost]),
        ...evenVotersWarning(membership.membership),
        ...divergence.different.map((id) => `the state of node ${JSON.stringify(id)} differs from the leader's`),
        ...peers.flatMap(peerAlarms),
        ...apart,
        ...(node.raft.distrustsLog
          ? [`node ${JSON.stringify(nodeId)} does not vote: its log may lack what it acknowledged`]
          : []),
        ...losses,
        ...warnings,
      ],
      failure,
      silent: peers.filter((peer) => silenceOf(peer) > 0).map((peer) => [peer.id, silenceOf(peer)]),
    };
  }
}

/** Seconds since it was heard; 0 where it answers as it should. */
function silenceOf({ silentTicks }: PeerStatus): number {
  return silentTicks > MISSED_TICKS ? Math.round(silentTicks / 100) : 0;
}

function peerAlarms(peer: PeerStatus): string[] {
  const { id, disk } = peer;
  const silence = silenceOf(peer);
  return [
    ...(silence > 0 ? [`node ${JSON.stringify(id)} has been silent for ${silence} s`] : []),
    ...(disk === "ok" ? [] : [`the disk of node ${JSON.stringify(id)} is ${disk}`]),
  ];
}

/** Of another process, maybe of another release. */
function findingsIn(text: string): Findings {
  try {
    const { alarms, failure, silent } = JSON.parse(text || "{}");
    return {
      alarms: Array.isArray(alarms) ? alarms.slice(0, ALARMS_MAX).map(String) : [],
      failure: typeof failure === "string" ? failure : "",
      silent: Array.isArray(silent) ? silent.map(([id, seconds]) => [String(id), Number(seconds)]) : [],
    };
  } catch {
    return NOTHING;
  }
}
