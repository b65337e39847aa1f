/** The join request and its reply, and the loop that repeats the request until the node is accepted. */
import { type Clock, sleep } from "../../ports/clock.ts";
import type { Log } from "../../ports/log.ts";
import type { MessageBus } from "../../ports/message_bus.ts";
import { int32, type Message, message, string, uint64 } from "../../protocol/bytes/schema.ts";
import type { Millis } from "../../protocol/units.ts";
import { crc32c, joinSubject } from "../wire/mod.ts";

/** A Go node sends only fields 1 and 2, and is told that it cannot join. */
export const JoinRequest = message({
  nodeId: string(1),
  address: string(2),
  version: int32(3),
  incarnation: string(4),
  boot: string(5),
  identity: string(6),
  /** The CRC-32C of the request with this field set to 0. A Go node sends 0. */
  sum: uint64(7),
});
export type JoinRequest = Message<typeof JoinRequest>;

/** Field 1 is the Go server's, and is empty on success. The code `refused` is permanent and `retry` is temporary. */
export const JoinReply = message({ error: string(1), code: string(2), identity: string(3) });
export type JoinReply = Message<typeof JoinReply>;

export const JOIN_VERSION = 1;
/** The reply follows a commit. If it is late, the next request finds the change made and needs one round trip. */
const REPLY_TIMEOUT: Millis = 1000;
/** The first pause between two requests. It doubles after each. */
const FIRST_PAUSE: Millis = 50;
const LONGEST_PAUSE: Millis = 1000;
/** A node that has not been accepted logs a warning this often. */
const WARNING_INTERVAL: Millis = 10_000;

/** The node that wants to join. */
export interface Applicant {
  readonly nodeId: string;
  readonly incarnation: string;
  readonly boot: string;
  /** The identity of the cluster that the node belongs to, or empty. */
  readonly identity: string;
}

/** Sends one request. Returns `undefined` if no leader replies. */
export async function requestMembership(
  bus: MessageBus,
  clusterId: string,
  applicant: Applicant,
): Promise<JoinReply | undefined> {
  const address = `${clusterId}.${applicant.nodeId}.${clusterId}`;
  const request = { ...applicant, address, version: JOIN_VERSION, sum: 0 };
  const bytes = JoinRequest.encode({ ...request, sum: sumOf(request) });
  const response = await bus.request(joinSubject(clusterId), bytes, REPLY_TIMEOUT);
  if (response.kind !== "reply") return undefined;
  try {
    return JoinReply.decode(response.payload);
  } catch {
    return undefined;
  }
}

export interface JoinDependencies {
  readonly bus: MessageBus;
  readonly clock: Clock;
  readonly log: Log;
  readonly clusterId: string;
  /** Sends this node's presence, so that the leader knows its version before it adds the node. */
  announce(): void;
}

/**
 * Repeats the request until the node is accepted or `enough` returns true. Returns the reason of a permanent refusal.
 */
export async function joinCluster(
  { bus, clock, log, clusterId, announce }: JoinDependencies,
  applicant: () => Applicant,
  enough: () => boolean,
): Promise<string | undefined> {
  let pause = FIRST_PAUSE;
  let warnedAt = clock.now();
  while (!enough()) {
    announce();
    const reply = await requestMembership(bus, clusterId, applicant());
    if (reply?.error === "") return undefined;
    if (reply?.code === "refused") return reply.error;
    if (clock.now() - warnedAt >= WARNING_INTERVAL) {
      warnedAt = clock.now();
      log.warn(`still trying to join Raft group ${clusterId}: no leader has replied`);
    }
    await sleep(clock, pause);
    pause = Math.min(pause * 2, LONGEST_PAUSE);
  }
  return undefined;
}

/** Returns the checksum of a {@link JoinRequest}, which keeps a corrupt request from naming another node. */
export function sumOf(request: JoinRequest): number {
  return crc32c(JoinRequest.encode({ ...request, sum: 0 }));
}
