/** The requests of nats-server that this server refuses, each with its remedy. */
import { matches } from "./subjects/subjects.ts";

const EVERY_NODE =
  "every node stores every stream and consumer; remove the node with `nats server cluster peer-remove`";
const NO_MOVES = "every node stores every stream, so none is ever moved";

/** By the subject after the prefix of the JetStream API. */
const API_REMEDIES: readonly (readonly [pattern: string, remedy: string])[] = [
  ["STREAM.PEER.>", EVERY_NODE],
  ["CONSUMER.PEER.>", EVERY_NODE],
  ["SERVER.EVACUATE", EVERY_NODE],
  ["STREAM.CANCEL_MOVE.*", NO_MOVES],
  ["ACCOUNT.STREAM.>", NO_MOVES],
  ["ACCOUNT.PURGE.*", "remove the account's streams with `nats-streaming-server channel rm`"],
  ["META.RESCUE", "restart a remaining node with `-cluster_force_members`"],
];

/** The requests that only the system account may send. */
export const SYSTEM_API_PATTERNS: readonly string[] = ["META.>", "SERVER.>", "ACCOUNT.>"];

/** By the last token of `$SYS.REQ.SERVER.<id>.<page>`. */
export const REFUSED_PAGES: ReadonlyMap<string, string> = new Map([
  ["PROFILEZ", "it has no Go runtime; read VARZ for its CPU and memory use"],
  ["EXPVARZ", "it has no Go runtime; read VARZ for its CPU and memory use"],
  ["IPQUEUESZ", "it has no such queues; read CONNZ for the pending bytes of each connection"],
  ["RAFTZ", "one Raft group replicates everything; read JSZ, or run `nats-streaming-server cluster info`"],
]);

export function unsupported(subject: string, remedy: string | undefined): string {
  return `this server does not support ${subject}${remedy === undefined ? "" : `: ${remedy}`}`;
}

/** Returns why an API request is not served. `operation` is the part of `subject` after the prefix. */
export function refusalOfApiRequest(subject: string, operation: string, isSystemAccount = false): string {
  const [, remedy] = API_REMEDIES.find(([pattern]) => matches(pattern, operation)) ?? [];
  const isMisplaced = !isSystemAccount && ["META.LEADER.STEPDOWN", "SERVER.REMOVE"].includes(operation);
  return isMisplaced ? `only a user of the system account may send ${subject}` : unsupported(subject, remedy);
}
