/**
 * Collects the cluster's health problems. Members report theirs to the leader, which adds its own and announces all, so
 * that every node shows the same.
 */
import type { Clock } from "../../ports/clock.ts";
import type { Replica } from "../../ports/journal.ts";
import { type Alarm, type AlarmKind, isAlarmKind } from "../../protocol/monitoring/alarms.ts";
import { alarmOf } from "../../protocol/monitoring/older_alarms.ts";
import type { Millis } from "../../protocol/units.ts";
import { type NodeId, type PeerStatus, votersOf } from "../core/mod.ts";
import type { Discovery, Presence } from "../members/mod.ts";
import type { RaftNode } from "../node/mod.ts";
import type { Clocks } from "./clocks.ts";
import type { Divergence } from "./divergence.ts";
import { type ExaminationReport, Examinations } from "./examination.ts";
import type { MembershipWatch } from "./membership_watch.ts";
import { evenVotersWarning } from "./notices.ts";
import { Reachability } from "./reachability.ts";
import type { Difference } from "../../ports/cluster_control.ts";

export interface Findings {
  readonly alarms: readonly string[];
  /** Why the cluster stores nothing although it has a leader; empty if it works. */
  readonly failure: string;
  /** The alarms and the failure with their kinds. */
  readonly details: readonly Alarm[];
  /** The members that do not respond, with the seconds since their last contact. */
  readonly silent: readonly (readonly [id: NodeId, seconds: number])[];
  /** The digests of one node's settings. */
  readonly settings?: Readonly<Record<string, string>> | undefined;
}

export interface AlarmDependencies {
  readonly clock: Clock;
  readonly nodeId: NodeId;
  readonly node: RaftNode;
  readonly replica: Replica;
  readonly divergence: Divergence;
  readonly membershipWatch: MembershipWatch;
  readonly clocks: Clocks;
  readonly discovery: Discovery;
  /** Descriptions of the data that no node has any more. */
  readonly losses: readonly string[];
}

const NOTHING: Findings = { alarms: [], failure: "", details: [], silent: [] };
/** The leader reports a member after this many ticks of silence. */
const MISSED_TICKS = 500;
/** Another node's report expires after this long. */
const LIFETIME: Millis = 5_000;
/** The report is part of every presence, so it is cached for this long. */
const TELLING_INTERVAL: Millis = 500;
const ALARMS_MAX = 50;

export class Alarms {
  readonly #deps: AlarmDependencies;
  readonly #heard = new Map<NodeId, { readonly findings: Findings; readonly at: Millis }>();
  readonly #reachability: Reachability;
  readonly #examinations: Examinations;
  /** The broken routes that the last examination has found. */
  #cut: { readonly alarms: readonly Alarm[]; readonly at: Millis } = { alarms: [], at: -Infinity };
  #told = "";
  #toldAt: Millis = -Infinity;

  constructor(deps: AlarmDependencies) {
    this.#deps = deps;
    this.#reachability = new Reachability(deps.clock, deps.discovery);
    this.#examinations = new Examinations({
      clock: deps.clock,
      discovery: deps.discovery,
      others: () => votersOf(deps.node.raft.status().membership.membership).filter((id) => id !== deps.nodeId),
      pingHubs: async () => await deps.replica.pingHubs?.(),
      changed: () => this.#toldAt = -Infinity,
    });
  }

  /** Has the followers check their routes and hubs now. Returns `unresponsive`, and the voters that do not report. */
  async examine(unresponsive: Promise<readonly NodeId[]>): Promise<readonly NodeId[]> {
    const { absent, cut } = await this.#examinations.run(unresponsive);
    this.#cut = { alarms: cut.map(([from, to]) => unreachable(from, to)), at: this.#deps.clock.now() };
    return [...new Set([...await unresponsive, ...absent])];
  }

  /** Records a member's report. */
  heard(presence: Presence): void {
    const { nodeId } = presence;
    const { examination, ...findings } = reportIn(presence.findings);
    this.#heard.set(nodeId, { findings, at: this.#deps.clock.now() });
    this.#examinations.heard(presence, examination);
    this.#reachability.heard(nodeId);
    const { node: { raft }, nodeId: self } = this.#deps;
    if (nodeId !== raft.leader) return;
    const excluded = [self, nodeId, ...this.#of(nodeId).silent.map(([id]) => id)];
    void this.#reachability.check(votersOf(raft.status().membership.membership).filter((id) => !excluded.includes(id)));
  }

  /** The cluster's problems as this node knows them. */
  get present(): Findings {
    const { node: { raft }, nodeId } = this.#deps;
    const own = this.#own;
    const others = raft.leader === nodeId ? [...this.#heard.keys()] : [raft.leader];
    const found = others.map((id) => this.#of(id));
    const leading = raft.leader === nodeId ? own : found[0]!;
    const alarms = [...new Set([...own.alarms, ...found.flatMap((each) => each.alarms)])];
    const { failure, silent } = leading;
    const known = [own, ...found].flatMap(({ details }) => details);
    return { alarms, failure, details: textsOf({ alarms, failure }).map((text) => alarmOf(text, known)), silent };
  }

  /** A node that lacks a setting, as one of an earlier release does, is not compared. */
  get differences(): Difference[] {
    const { node: { raft }, nodeId, replica } = this.#deps;
    if (raft.leader !== nodeId) return [];
    const values = raft.status().membership.membership.members.flatMap(({ id }) => {
      const { settings = {} } = id === nodeId ? replica.troubles : this.#of(id);
      return Object.entries(settings).map(([setting, digest]) => ({ id, setting, digest }));
    });
    return [...Map.groupBy(values, ({ setting }) => setting)].flatMap(([setting, nodes]) => {
      const groups = [...Map.groupBy(nodes, ({ digest }) => digest).values()].map((each) =>
        each.map(({ id }) => id).sort()
      );
      return groups.length > 1 ? [{ setting, groups: groups.sort((a, b) => b.length - a.length) }] : [];
    });
  }

  /** The report for other nodes: all problems from the leader, and only its own from a follower. */
  get told(): string {
    const { clock, node: { raft }, nodeId } = this.#deps;
    // A report that there is no leader would be obsolete as soon as a leader received it.
    if (raft.leader === "") return "";
    if (clock.now() - this.#toldAt < TELLING_INTERVAL) return this.#told;
    this.#toldAt = clock.now();
    const { alarms, details, ...rest } = raft.leader === nodeId
      ? this.present
      : { ...this.#own, failure: "", silent: [] };
    const isNothing = alarms.length === 0 && rest.failure === "" && rest.silent.length === 0 &&
      rest.settings === undefined;
    const { report } = this.#examinations;
    if (isNothing && report.asked === 0 && report.completed === 0) return this.#told = "";
    const told = { alarms: alarms.slice(0, ALARMS_MAX), ...rest };
    const kinds = textsOf(told).map((text) => alarmOf(text, details)).map(({ kind, node = "" }) => [kind, node]);
    return this.#told = JSON.stringify({ ...told, ...kinds.length > 0 && { kinds }, ...report });
  }

  #of(id: NodeId): Findings {
    const heard = this.#heard.get(id);
    return heard === undefined || this.#deps.clock.now() - heard.at > LIFETIME ? NOTHING : heard.findings;
  }

  get #own(): Findings {
    const { clock, node, nodeId, replica, divergence, membershipWatch, clocks, losses } = this.#deps;
    const { leader, peers, membership } = node.raft.status();
    const { failure, warnings, details = [], settings } = replica.troubles;
    const lost = membershipWatch.lostState;
    // The leader compares all members' clocks with its own and announces the differences.
    const skews = leader === "" || leader === nodeId ? clocks.skewsFrom(nodeId) : [];
    const unreached = leader === "" || leader === nodeId ? [] : this.#reachability.unreachable;
    const of = (kind: AlarmKind, texts: readonly string[]) => texts.map((text) => ({ kind, text }));
    const found: Alarm[] = [
      ...of("other", [...leader === "" ? ["no leader"] : [], ...lost === undefined ? [] : [lost]]),
      ...of(
        votersOf(membership.membership).length === 2 ? "two_voters" : "even_voters",
        evenVotersWarning(membership.membership),
      ),
      ...divergence.different.map((id) =>
        about(id, "state_differs", (name) => `the state of ${name} differs from the leader's`)
      ),
      ...peers.flatMap(peerAlarms),
      ...unreached.map((id) => unreachable(nodeId, id)),
      ...(leader === nodeId && clock.now() - this.#cut.at < LIFETIME ? this.#cut.alarms : []),
      ...of("clocks_differ", skews),
      ...(node.raft.distrustsLog
        ? [about(nodeId, "log_distrusted", (name) => `${name} does not vote: its log may lack what it acknowledged`)]
        : []),
      ...of("other", losses),
    ];
    return {
      alarms: [...found.map(({ text }) => text), ...warnings],
      details: [...found, ...details],
      failure,
      settings,
      silent: peers.filter((peer) => silenceOf(peer) > 0).map((peer) => [peer.id, silenceOf(peer)]),
    };
  }
}

/** A report's `kinds` has one element for each of these texts, in this order. */
function textsOf({ alarms, failure }: Pick<Findings, "alarms" | "failure">): string[] {
  return failure === "" ? [...alarms] : [failure, ...alarms];
}

function about(node: NodeId, kind: AlarmKind, text: (name: string) => string): Alarm {
  return { kind, text: text(`node ${JSON.stringify(node)}`), node };
}

function unreachable(from: NodeId, to: NodeId): Alarm {
  return about(
    from,
    "route_down",
    (name) => `${name} cannot reach node ${JSON.stringify(to)}, although the leader can`,
  );
}

/** Returns the seconds since the member's last contact, or 0 if it responds normally. */
function silenceOf({ silentTicks }: PeerStatus): number {
  return silentTicks > MISSED_TICKS ? Math.round(silentTicks / 100) : 0;
}

function peerAlarms(peer: PeerStatus): Alarm[] {
  const { id, disk } = peer;
  const silence = silenceOf(peer);
  const ofDisk = (name: string) => `the disk of ${name} is ${disk === "low" ? "almost full" : disk}`;
  return [
    ...(silence > 0 ? [about(id, "node_silent", (name) => `${name} has been silent for ${silence} s`)] : []),
    ...(disk === "ok" ? [] : [about(id, disk === "slow" ? "disk_slow" : "disk_low", ofDisk)]),
  ];
}

/** Parses the report of another process, which may run another release. */
function reportIn(text: string): Findings & { readonly examination: ExaminationReport } {
  try {
    const { alarms, failure, kinds, silent, asked, completed, unheard, settings } = JSON.parse(text || "{}");
    const texts = {
      alarms: Array.isArray(alarms) ? alarms.slice(0, ALARMS_MAX).map(String) : [],
      failure: typeof failure === "string" ? failure : "",
    };
    return {
      ...texts,
      details: textsOf(texts).flatMap((text, i) => {
        const [kind, node] = kinds?.[i] ?? [];
        return isAlarmKind(kind) ? { kind, text, ...typeof node === "string" && node !== "" && { node } } : [];
      }),
      examination: {
        asked: Number(asked) || 0,
        completed: Number(completed) || 0,
        unheard: Array.isArray(unheard) ? unheard.map(String) : [],
      },
      settings: { ...settings },
      silent: Array.isArray(silent) ? silent.map(([id, seconds]) => [String(id), Number(seconds)]) : [],
    };
  } catch {
    return { ...NOTHING, examination: { asked: 0, completed: 0, unheard: [] } };
  }
}
