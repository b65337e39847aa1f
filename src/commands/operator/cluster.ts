/** `cluster`: shows and changes membership and leadership. */
import type { ClusterPage } from "../../ports/journal.ts";
import { traitsOf } from "../../protocol/monitoring/alarms.ts";
import { alarmOf } from "../../protocol/monitoring/older_alarms.ts";
import { CommandFailed } from "../command.ts";
import { type Invocation, operatorCommand, type Verb } from "./operator_command.ts";
import { lines, shown, table } from "./table.ts";
import { canStop } from "./restart_gate.ts";

/** The part of the leader's reply that the table uses. `--json` prints all of it. */
type ClusterView = Pick<ClusterPage, "leader" | "term" | "commit" | "members" | "alarms" | "alarm_details">;

const FORCE = { force: "flag" } as const;

const info: Verb = {
  name: "info",
  usage: "",
  summary: "Show the nodes, the leader, each follower's lag, and alarms",
  words: [0, 0],
  async run(call) {
    const cluster = await look(call);
    const { leader, term, commit, members, alarms } = cluster;
    const low = alarms.map((text) => alarmOf(text, cluster.alarm_details)).filter((alarm) =>
      traitsOf(alarm).code === "disk_low"
    );
    const rows = members.map(({ id, voter, match = commit, state = "", disk = "ok", silent }) => {
      // A node reports low space as an alarm long before it has to give up its reserve.
      if (disk === "ok" && low.some(({ node }) => node === id)) disk = "low";
      const role = id === leader ? "leader" : voter ? "follower" : "learner";
      return [id, role, Math.max(0, commit - match), silent === undefined ? state : `silent for ${silent} s`, disk];
    });
    const nodes = table(["NODE", "ROLE", "BEHIND", "STATE", "DISK"], rows);
    const wrong = alarms.map((alarm) => `\nALARM: ${shown(alarm)}`).join("");
    call.tell(cluster, `${lines({ cluster: call.admin.clusterId, term, entries: commit })}\n\n${nodes}${wrong}`);
  },
};

const add: Verb = {
  name: "add",
  usage: "<node> [--force]",
  summary: "Add a running node that was removed earlier; --force: add a node that has not been seen yet",
  options: FORCE,
  words: [1, 1],
  async run(call) {
    const [node] = call.words;
    await call.admin.ask("cluster.add", { node, force: call.option("force") !== undefined });
    call.tell({ added: node }, `node ${shown(node!)} belongs to the cluster`);
  },
};

const remove: Verb = {
  name: "remove",
  usage: "<node> [--force]",
  summary: "Remove a node permanently; --force: even if the live nodes would not form a quorum",
  options: FORCE,
  words: [1, 1],
  async run(call) {
    const node = call.words[0]!;
    const { members } = await look(call);
    if (!members.some(({ id }) => id === node)) throw new CommandFailed(`the cluster has no node ${shown(node)}`);
    call.confirm(`Remove node ${shown(node)} from the cluster?`);
    await call.admin.ask("cluster.remove", { node, force: call.option("force") !== undefined });
    call.tell({ removed: node }, `node ${shown(node)} does not belong to the cluster any more`);
  },
};

const transfer: Verb = {
  name: "transfer",
  usage: "[<node>]",
  summary: "Transfer leadership to the named node, or to the most up-to-date follower",
  words: [0, 1],
  async run(call) {
    const [to] = call.words;
    const { leader: from } = await look(call);
    if (from === to) return call.tell({ leader: from }, `node ${shown(from)} leads already`);
    const request = { from, to };
    const { cluster: { leader } } = await call.admin.askSuccessor<{ cluster: ClusterView }>(
      "cluster.transfer",
      request,
    );
    if (to !== undefined && leader !== to) {
      throw new CommandFailed(`node ${shown(leader)} leads now: ${shown(to)} did not take over`);
    }
    call.tell({ leader }, `node ${shown(leader)} leads`);
  },
};

export const cluster = operatorCommand("cluster", "Manage the nodes of a cluster", [
  info,
  canStop,
  add,
  remove,
  transfer,
]);

async function look(call: Invocation): Promise<ClusterView> {
  return (await call.admin.ask<{ cluster: ClusterView }>("cluster.info", {})).cluster;
}
