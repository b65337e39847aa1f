/** The request to become a member, and its answer; and the node that asks until it is taken in. */
import { type Clock, sleep } from "../../ports/clock.ts";
import type { Log } from "../../ports/log.ts";
import type { MessageBus } from "../../ports/message_bus.ts";
import { int32, type Message, message, string, uint64 } from "../../protocol/schema.ts";
import type { Millis } from "../../protocol/units.ts";
import { crc32c, joinSubject } from "../wire/mod.ts";

/** Fields 1 and 2 are what a Go node sends; it leaves the rest out and is told that it cannot join. */
export const JoinRequest = message({
  nodeId: string(1),
  address: string(2),
  version: int32(3),
  incarnation: string(4),
  boot: string(5),
  identity: string(6),
  /** CRC-32C of the request with 0 here; 0 from a Go node. */
  sum: uint64(7),
});
export type JoinRequest = Message<typeof JoinRequest>;

/** Field 1 as in the reference: empty is success. Code `refused`: for good; `retry`: for now. */
export const JoinReply = message({ error: string(1), code: string(2), identity: string(3) });
export type JoinReply = Message<typeof JoinReply>;

export const JOIN_VERSION = 1;
const ANSWER_TIMEOUT: Millis = 1000;
/** Between two requests; the pause doubles. */
const FIRST_PAUSE: Millis = 50;
const LONGEST_PAUSE: Millis = 1000;
/** A node that is not taken in says so this often. */
const WARNING_INTERVAL: Millis = 10_000;

/** Who wants to join. */
export interface Applicant {
  readonly nodeId: string;
  readonly incarnation: string;
  readonly boot: string;
  /** Of the cluster that it knows itself to be of; empty: of none. */
  readonly identity: string;
}

/** Asks once; `undefined` when no leader answers. */
export async function requestMembership(
  bus: MessageBus,
  clusterId: string,
  applicant: Applicant,
): Promise<JoinReply | undefined> {
  const address = `${clusterId}.${applicant.nodeId}.${clusterId}`;
  const request = { ...applicant, address, version: JOIN_VERSION, sum: 0 };
  const bytes = JoinRequest.encode({ ...request, sum: sumOf(request) });
  const answer = await bus.request(joinSubject(clusterId), bytes, ANSWER_TIMEOUT);
  if (answer.kind !== "reply") return undefined;
  try {
    return JoinReply.decode(answer.payload);
  } catch {
    return undefined;
  }
}

export interface JoinDependencies {
  readonly bus: MessageBus;
  readonly clock: Clock;
  readonly log: Log;
  readonly clusterId: string;
}

/** Asks until a leader has taken the node in, `enough` says so, or it is refused for good: the answer is the reason then. */
export async function joinCluster(
  { bus, clock, log, clusterId }: JoinDependencies,
  applicant: () => Applicant,
  enough: () => boolean,
): Promise<string | undefined> {
  let pause = FIRST_PAUSE;
  let warnedAt = clock.now();
  while (!enough()) {
    const reply = await requestMembership(bus, clusterId, applicant());
    if (reply?.error === "") return undefined;
    if (reply?.code === "refused") return reply.error;
    if (clock.now() - warnedAt >= WARNING_INTERVAL) {
      warnedAt = clock.now();
      log.warn(`still trying to join Raft group ${clusterId}: no leader has answered`);
    }
    await sleep(clock, pause);
    pause = Math.min(pause * 2, LONGEST_PAUSE);
  }
  return undefined;
}

/** What {@link JoinRequest} has to have as its sum: a request that was damaged on the way must not name another node. */
export function sumOf(request: JoinRequest): number {
  return crc32c(JoinRequest.encode({ ...request, sum: 0 }));
}
