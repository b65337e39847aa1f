/** What the nodes of a cluster tell each other while they import the directories of a nats-server cluster. */
import { hexOf } from "./bytes/bytes.ts";

export interface ImportStatus {
  readonly node: string;
  readonly phase: "waiting" | "leading" | "done" | "failed";
  /** What the leader is doing, or why the import has failed. */
  readonly text: string;
  readonly hasDirectory: boolean;
  /** The number of servers in the cluster that wrote the node's directory; 0 if it was a standalone server. */
  readonly servers: number;
  /** Whether the operator has asked for the import, and for a partial one. */
  readonly isAsked: boolean;
  readonly isPartial: boolean;
}

const PHASES: readonly unknown[] = ["waiting", "leading", "done", "failed"];

/**
 * The subjects are among those of Raft's nodes, so they have the same protection and never cross a leaf connection. No
 * node's id is encoded as `=import`.
 */
export function importSubjects(clusterId: string): { readonly all: string; of(node: string): string } {
  const prefix = `_STAN.raft.${clusterId}.n.=import`;
  return { all: `${prefix}.all`, of: (node) => `${prefix}.${hexOf(new TextEncoder().encode(node))}` };
}

/** Returns `undefined` for anything that is not a status. */
export function readImportStatus(bytes: Uint8Array): ImportStatus | undefined {
  try {
    const { node, phase, text = "", servers = 0, hasDirectory, isAsked, isPartial } = JSON.parse(
      new TextDecoder().decode(bytes),
    );
    if (typeof node !== "string" || node === "" || typeof text !== "string") return undefined;
    if (!PHASES.includes(phase) || !Number.isInteger(servers)) return undefined;
    const flags = { hasDirectory: hasDirectory === true, isAsked: isAsked === true, isPartial: isPartial === true };
    return { node, phase, text, servers, ...flags };
  } catch {
    return undefined;
  }
}
