/** The pull and unpin requests of the JetStream API. */
import type { MessageBus } from "../../../ports/message_bus.ts";
import { ApiErrors } from "../../../protocol/jetstream/mod.ts";
import type { Consumer } from "../../../streaming/mod.ts";
import { type ApiOperations, type ApiReply, type ApiRequest, fieldsOf } from "../api/api.ts";
import type { ConsumerServices } from "./consumer_services.ts";
import type { ConsumerDependencies } from "../api/consumer_commits.ts";
import { adopt, findConsumer } from "../api/consumers.ts";
import type { HeldPull } from "../api/request_replay.ts";
import { type PullRequest, readPullRequest } from "./pull_requests.ts";
import { sendNoResponders, sendStatus } from "../statuses.ts";
import { findStream, onStream } from "../api/streams.ts";

export interface PullOperationDependencies extends ConsumerDependencies {
  readonly bus: MessageBus;
  readonly services: ConsumerServices;
}

export function pullOperations(deps: PullOperationDependencies): ApiOperations {
  return {
    "CONSUMER.UNPIN": { replyType: "consumer_unpin_response", handle: (request) => unpin(deps, request) },
    "CONSUMER.MSG.NEXT": {
      replyType: "",
      handle: async (request) => {
        const { names: [, name = ""], reply, text } = request;
        const channel = findStream(deps.machine, request);
        const shown = channel === undefined ? undefined : findConsumer(channel, name);
        const consumer = channel?.consumers.get(name) ?? (channel && shown && await adopt(deps, channel, shown));
        if (consumer === undefined) return sendNoResponders(deps.bus, reply, request.subject);
        deps.services.ask(consumer, reply, text);
      },
      lasting: {
        position: (request) => consumerOf(deps, request)?.group.lastSent ?? 0,
        resume: (held) => resume(deps, held),
        end: (held) => end(deps, held),
      },
    },
  };
}

function unpin(deps: PullOperationDependencies, request: ApiRequest): ApiReply | Promise<ApiReply> {
  const group = fieldsOf(request).text("group") ?? "";
  return onStream(deps, request, () => {
    const consumer = consumerOf(deps, request);
    if (consumer === undefined) return ApiErrors.consumerNotFound;
    if (consumer.config.priority_groups?.includes(group) !== true) return ApiErrors.consumerPriorityGroupUnknown;
    deps.services.unpin(consumer);
    return {};
  });
}

function consumerOf({ machine }: PullOperationDependencies, request: ApiRequest): Consumer | undefined {
  return findStream(machine, request)?.consumers.get(request.names[1] ?? "");
}

/** Returns a waiting pull as a follower would have buffered it. No consumer is at the position of one that has got a part. */
export function asBuffered(consumer: Consumer, { inbox, text, at, hasSome }: PullRequest): Omit<HeldPull, "operation"> {
  const names = [consumer.sub.channel.stream.config.name, consumer.name];
  return { request: { names, text, reply: inbox }, at, position: hasSome ? -1 : consumer.group.lastSent };
}

/**
 * Resumes a pull request that an earlier leader received. If the consumer has advanced since, it is unknown how much of
 * a batch was sent, so the request ends and the client pulls again.
 */
function resume(deps: PullOperationDependencies, held: HeldPull): void {
  const { request, at, position } = held;
  const { bus, services, clock } = deps;
  const { reply, text } = request;
  const consumer = consumerOf(deps, request);
  if (consumer === undefined || !bus.isHeard!(reply)) return;
  const asked = readPullRequest(reply, text, consumer.config, at);
  if (typeof asked === "string") return;
  const isWhole = asked.left === 1 || consumer.group.lastSent === position;
  if (isWhole && asked.until > clock.now()) services.ask(consumer, reply, text, at);
  else end(deps, held);
}

/** Makes the client pull again. One that expects heartbeats waits for this status even after its request has expired. */
function end(deps: PullOperationDependencies, { request, request: { reply, text }, at }: HeldPull): void {
  const { bus, clock } = deps;
  const asked = readPullRequest(reply, text, consumerOf(deps, request)?.config ?? {}, at);
  if (typeof asked === "string" || (asked.until <= clock.now() && asked.heartbeat === Infinity)) return;
  const left = {
    "Nats-Pending-Messages": asked.left,
    "Nats-Pending-Bytes": asked.bytesLeft === Infinity ? 0 : asked.bytesLeft,
  };
  sendStatus(bus, reply, "408 Request Timeout", left);
}
