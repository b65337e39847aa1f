/**
 * Explains a lost majority from the nodes' presences. A node that returns with an empty disk has no vote, so too many
 * of them prevent every election. The text names these nodes, the surviving logs and the remedy.
 */
import { listedIds, listedIncarnation, type Presence } from "../members/mod.ts";
import { shellWord } from "../../protocol/shell_word.ts";

export interface LostState {
  /** The explanation for the operator. */
  readonly text: string;
  /** Whether there would be no majority even if all silent nodes returned. */
  readonly isFinal: boolean;
}

/** Returns `undefined` unless a responding node is known to have lost its disk. `everybody` includes this node. */
export function lostState(everybody: readonly Presence[]): LostState | undefined {
  const left = everybody.filter((one) => one.identity !== "" && !one.waiting).sort(longestLogFirst);
  const [best] = left;
  if (best === undefined || left.some((one) => one.identity !== best.identity)) return undefined;
  const voters = listedIds(best.voters);
  const responding = new Set(everybody.map((one) => one.nodeId));
  const silent = voters.filter((voter) => !responding.has(voter));
  const empty = everybody.filter((one) => one.identity === "");
  const replaced = empty.filter((one) => isReplaced(one, best)).map((one) => one.nodeId);
  // Replaced containers may have new names.
  const unlisted = empty.filter((one) => listedIncarnation(best.members, one.nodeId) === undefined).map((one) =>
    one.nodeId
  );
  if (replaced.length === 0 && (unlisted.length === 0 || silent.length === 0)) return undefined;
  return {
    text: [...losses([...replaced, ...unlisted]), ...remains(left), ...wayOut(left, silent)].join(". "),
    isFinal: voters.length - replaced.length <= voters.length / 2,
  };
}

function longestLogFirst(a: Presence, b: Presence): number {
  const further = b.lastTerm - a.lastTerm || b.lastIndex - a.lastIndex;
  return further || Number(hasVote(b)) - Number(hasVote(a)) || (a.nodeId < b.nodeId ? -1 : 1);
}

/** Whether the node lists itself as a voter. */
function hasVote({ nodeId, voters }: Presence): boolean {
  return listedIds(voters).includes(nodeId);
}

/** Whether the node has a member's id but another incarnation. An unbound founder has no incarnation yet. */
function isReplaced({ nodeId, incarnation }: Presence, knowing: Presence): boolean {
  const known = listedIncarnation(knowing.members, nodeId) ?? "";
  return known !== "" && known !== incarnation;
}

function losses(names: readonly string[]): string[] {
  const isOne = names.length === 1;
  return [`${listed(names)} ${isOne ? "responds, but came with an empty disk" : "respond, but came with empty disks"}`];
}

function remains(left: readonly Presence[]): string[] {
  const each = left.map(({ nodeId, lastTerm, lastIndex, messages }) =>
    `node ${nodeId} (term ${lastTerm}, log up to entry ${lastIndex}, ${messages} messages)`
  );
  return [`What is left is on ${each.join(" and ")}`];
}

function wayOut(left: readonly Presence[], silent: readonly string[]): string[] {
  const names = left.map((one) => one.nodeId);
  const force = `-cluster_force_members ${shellWord(names.join(","))}`;
  return [
    ...(silent.length === 0
      ? []
      : [`${listed(silent)} ${silent.length === 1 ? "is" : "are"} silent: start what has its disk`]),
    `If the other disks are gone for good, go on with what is left: stop ${listed(names)}, run ` +
    (names.length === 1
      ? `its command line once with ${force} in front, and start it as usual`
      : `the command line of each once with ${force} in front, and start them as usual, ${names[0]} first`) +
    `; the others join by themselves`,
  ];
}

function listed(names: readonly string[]): string {
  const sorted = [...names].sort();
  return sorted.length < 2 ? sorted.join() : `${sorted.slice(0, -1).join(", ")} and ${sorted[sorted.length - 1]}`;
}
