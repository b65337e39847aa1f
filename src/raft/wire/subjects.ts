/** The NATS subjects of a Raft group. They share one prefix, so that one permission covers them. */

const encoder = new TextEncoder();

/**
 * Encodes a node id as one token. Characters other than letters, digits, `-` and `_` become `=` and two hexadecimal
 * digits.
 */
export function nodeToken(id: string): string {
  let token = "";
  for (const byte of encoder.encode(id)) {
    const char = String.fromCharCode(byte);
    token += /[A-Za-z0-9_-]/.test(char) ? char : `=${byte.toString(16).padStart(2, "0")}`;
  }
  return token;
}

/** A node's subjects for Raft's transport: `c` for votes and heartbeats, `d` for entries, `s` for snapshot and message requests. */
export type Lane = "c" | "d" | "s";

/** `r` carries read indexes. `j` carries nothing: a subscription to it says that the node has JetStream. */
export function nodeSubject(clusterId: string, id: string, lane: Lane | "r" | "j"): string {
  return `_STAN.raft.${clusterId}.n.${nodeToken(id)}.${lane}`;
}

/** The subject on which every process replies with its presence. */
export function discoverySubject(clusterId: string): string {
  return `_STAN.raft.${clusterId}.who`;
}

export function joinSubject(clusterId: string): string {
  return `_STAN.raft.${clusterId}.join`;
}

export function addSubject(clusterId: string): string {
  return `_STAN.raft.${clusterId}.node.add`;
}

export function removeSubject(clusterId: string): string {
  return `_STAN.raft.${clusterId}.node.remove`;
}

/** The subject on which servers with `-cluster_bootstrap` detect each other. */
export function bootstrapSubject(clusterId: string): string {
  return `_STAN.raft.${clusterId}.bootstrap`;
}
