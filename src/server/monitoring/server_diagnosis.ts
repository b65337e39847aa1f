/** Finds the problems of a server and its cluster: failures, nodes that lag, and storage limits that are near. */
import type { Finding } from "../../protocol/monitoring/diagnosis.ts";
import { ALL_TIERS } from "../../protocol/jetstream/account_limits.ts";
import { formatBytes } from "../../protocol/measures.ts";
import { failureOf, warningsOf } from "./health.ts";
import type { Monitored } from "./pages.ts";
import { capitalized, counted, NEAR } from "./wording.ts";
import { adminCommand } from "../../protocol/monitoring/remedies.ts";
import { type AlarmKind, traitsOf } from "../../protocol/monitoring/alarms.ts";
import type { Difference } from "../../ports/cluster_control.ts";

type Cluster = NonNullable<Monitored["cluster"]>;
type Member = Cluster["members"][number];

/** A healthy follower can have this many log entries in flight. */
const NODE_LAG_MAX = 100;

/** The problems that the health check and the start have reported. Their texts can name any account's streams. */
export function reportedProblems(server: Monitored, omitted: readonly AlarmKind[] = []): Finding[] {
  const about = server.cluster === undefined ? "server" : "cluster";
  const failure = failureOf(server);
  // `diagnoseNodes` reports a silent node, with a better remedy.
  const warnings = warningsOf(server).filter(({ alarm }) =>
    !alarm || !["node_silent", ...omitted].includes(alarm.kind)
  );
  // A follower's configuration problems are among its alarms.
  const own = server.leader === "elsewhere" ? [] : server.startupProblems ?? [];
  const node = server.cluster === undefined ? "" : `node ${JSON.stringify(server.cluster.node_id)}: configuration: `;
  const problems = [
    ...failure === undefined ? [] : [{ ...failure, level: "error" as const }],
    ...warnings.map((warning) => ({
      ...warning,
      level: (warning.alarm && traitsOf(warning.alarm).level) ?? "warning" as const,
    })),
    ...own.map(({ kind = "configuration", text }) => ({
      ...traitsOf({ kind }),
      level: "warning" as const,
      text: node + text,
    })),
  ];
  return problems.map(({ code, level, text, remedy }) => ({ code, level, about, cause: sentence(text), remedy }));
}

function sentence(text: string): string {
  // A text can begin with the name of a file.
  return (/^[a-z]+ /.test(text) ? capitalized(text) : text).replace(/(?<![.?])$/, ".");
}

const UPGRADE_PENDING: Finding = {
  ...{ code: "upgrade_pending", level: "notice", about: "cluster" },
  cause: "Not every node has announced this release yet, so restores of streams and the newest features are refused.",
  remedy: "Start the nodes that are down, and upgrade those of an older release.",
};

export function diagnoseNodes({ cluster, isUpgradePending, unresponsive = [] }: Monitored): Finding[] {
  const isAbsent = ({ id, silent }: Member) => silent !== undefined || unresponsive.includes(id);
  const findings = cluster?.members.flatMap((member) => diagnoseNode(cluster, member, isAbsent) ?? []) ?? [];
  return [
    ...findings,
    ...cluster?.differences?.map(differenceFinding) ?? [],
    ...isUpgradePending === true ? [UPGRADE_PENDING] : [],
  ];
}

/** Releases differ in every rolling upgrade. */
function differenceFinding({ setting, groups }: Difference): Finding {
  const sides = groups.map((nodes) => nodes.map((id) => JSON.stringify(id)).join(", ")).join(" versus ");
  const isRelease = setting === "release";
  return {
    ...{ code: "nodes_differ", level: isRelease ? "notice" : "warning", about: "cluster" },
    cause: `The nodes differ in their ${setting}: ${sides}.`,
    remedy: isRelease
      ? "Upgrade the nodes of the older release."
      : "Give all nodes the same settings, and reload or restart those that change.",
  };
}

function diagnoseNode(cluster: Cluster, member: Member, isAbsent: (member: Member) => boolean): Finding | undefined {
  const { id, voter, match, silent } = member;
  const about = `node ${JSON.stringify(id)}`;
  const lag = match === undefined || id === cluster.node_id ? 0 : Math.max(0, cluster.commit - match);
  const lacks = `lacks ${counted(lag, "log entry", "log entries")}`;
  // A node that lags far may be too busy to reply at once.
  if (silent !== undefined || (isAbsent(member) && lag <= NODE_LAG_MAX)) {
    const voters = cluster.members.filter(({ voter }) => voter);
    const spare = voters.filter((each) => !isAbsent(each)).length - Math.floor(voters.length / 2) - 1;
    const absence = silent === undefined ? "has not responded to a new heartbeat" : `has not responded for ${silent} s`;
    return {
      ...{ code: "node_silent", level: "warning", about },
      // A leader knows nothing of the log of a node that has never replied to it.
      cause: `It ${absence}${lag === 0 || match === 0 ? "" : `, and ${lacks}`}.` +
        (spare === 0 ? " One more failure stops the cluster." : ""),
      remedy: "Start it, or repair its routes. If it is gone for good, replace it and run " +
        `${adminCommand("cluster remove", [id])}.`,
    };
  }
  if (voter && lag <= NODE_LAG_MAX) return undefined;
  return {
    ...{ code: "node_behind", level: voter ? "warning" : "notice", about },
    cause: voter ? `It ${lacks}.` : "It is a learner, and votes once it has caught up.",
    remedy: "Wait if its lag shrinks. Otherwise check that it runs, and its disk, network and log.",
  };
}

export function diagnoseStorage({ jetstream, streaming }: Monitored): Finding[] {
  const { file = -1, memory = -1 } = jetstream?.storeLimits ?? {};
  return [
    ...nearBytes("server", "max_file_store", streaming.usage.file, file),
    ...nearBytes("server", "max_memory_store", streaming.usage.memory, memory),
  ];
}

/** `isIncluded` selects the accounts by name. Limits in tiers are not checked. */
export function diagnoseAccounts({ jetstream }: Monitored, isIncluded: (account: string) => boolean): Finding[] {
  return (jetstream?.accounts() ?? []).flatMap(({ name, limits, storage, memory, streams }) => {
    const tier = limits?.get(ALL_TIERS);
    if (tier === undefined || !isIncluded(name)) return [];
    const about = `account ${JSON.stringify(name)}`;
    const { max_streams: maxStreams } = tier;
    const usage = `It has ${streams} of ${maxStreams} streams. At max_streams, new streams are refused.`;
    return [
      ...nearBytes(about, "max_file", storage, tier.max_storage),
      ...nearBytes(about, "max_mem", memory, tier.max_memory),
      // An account that has as many streams as it was planned for works as intended.
      ...maxStreams > 0 && streams >= NEAR * maxStreams ? [near(about, "notice", usage, "max_streams")] : [],
    ];
  });
}

function nearBytes(about: string, key: string, used: number, limit: number): Finding[] {
  if (limit <= 0 || used < NEAR * limit) return [];
  const cause = `Streams take ${formatBytes(used)} of ${formatBytes(limit)}. At ${key}, publishes are refused.`;
  return [near(about, "warning", cause, key)];
}

function near(about: string, level: Finding["level"], cause: string, key: string): Finding {
  return { code: "limit_near", level, about, cause, remedy: `Purge or delete streams, or raise ${key} and reload.` };
}
