/** The requests of the JetStream API that get or delete single messages. */
import { Buffer } from "node:buffer";
import { ApiErrors, COUNTER_CHANGED, messageNotDeleted, sequenceNotFound } from "../../../protocol/jetstream/mod.ts";
import { isRefusal } from "../../../protocol/operations/outcomes.ts";
import { commit } from "../../publish/mod.ts";
import { type ApiOperations, type ApiReply, type ApiRequest, fieldsOf } from "./api.ts";
import { contentsOf } from "../read/contents.ts";
import { getDirectly } from "../read/direct_gets.ts";
import { FollowerGets } from "../read/follower_gets.ts";
import { apiTime, copyOf, type MessageStores, readStored, type StoredCopy } from "../read/stored_copy.ts";
import { messagesOf, onStream, type StreamDependencies } from "./streams.ts";
import { findMessage, isContradictory, readGetRequest, selectsNothing } from "../read/wanted_message.ts";
import { counterBefore, type StreamChannel } from "../../../streaming/mod.ts";
import type { DeleteMessage } from "../../../protocol/operations/operations.ts";
import { counterIn } from "../../recovery/counters.ts";
import { andThen, type Sequence } from "../../../protocol/units.ts";

export function messageOperations(deps: StreamDependencies): ApiOperations {
  const followerGets = new FollowerGets(deps);
  return {
    "STREAM.MSG.GET": {
      replyType: "stream_msg_get_response",
      isPaced: true,
      isRepeatable: true,
      handle: (request) => {
        const wanted = readGetRequest(fieldsOf(request));
        const isBatch = wanted.batch > 0 || wanted.maxBytes > 0 || wanted.multiLast.length > 0;
        if (isBatch || selectsNothing(wanted) || isContradictory(wanted)) return ApiErrors.badRequest;
        const reply = (message: StoredCopy | undefined) =>
          message === undefined ? ApiErrors.noMessageFound : { message: jsonOf(message, wanted.omitsHeaders) };
        return onStream(deps, request, (channel) => andThen(findMessage(deps, channel, wanted, copyOf), reply));
      },
    },
    "STREAM.MSG.DELETE": {
      replyType: "stream_msg_delete_response",
      handle: (request) => onStream(deps, request, (channel) => remove(deps, channel, request)),
    },
    "DIRECT.GET": {
      replyType: "",
      isRepeatable: true,
      handle: (request) => getDirectly(deps, request),
      onFollower: (request) => followerGets.prepare(request),
    },
  };
}

function jsonOf({ sequence, subject, headers, data, time }: StoredCopy, omitsHeaders: boolean): object {
  return {
    subject,
    seq: sequence,
    ...(headers.length === 0 || omitsHeaders ? {} : { hdrs: base64(headers) }),
    ...(data.length === 0 ? {} : { data: base64(data) }),
    time: apiTime(time),
  };
}

function base64(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("base64");
}

async function remove(deps: StreamDependencies, channel: StreamChannel, request: ApiRequest): Promise<ApiReply> {
  const { sealed, deny_delete: isDenied, storage } = channel.stream.config;
  if (request.text === "") return ApiErrors.badRequest;
  if (sealed) return ApiErrors.streamSealed;
  if (isDenied) return messageNotDeleted("message delete not permitted");
  const sequence = fieldsOf(request).sequence("seq") ?? 0;
  if (sequence > channel.last || sequence < contentsOf(channel, messagesOf(deps, channel)).first) {
    // Clients compare the code, and nats-server's two stores differ in it.
    if (storage === "memory") return sequenceNotFound(sequence);
    return messageNotDeleted(sequence > channel.last ? "stream store EOF" : "no message found");
  }
  if (await readStored(deps, channel, sequence) === undefined) return sequenceNotFound(sequence);
  const { name, incarnation } = channel;
  const counter = await counterAfterDeletion(deps, channel, sequence);
  const [outcome] = await commit(deps, [{ kind: "delete message", channel: name, incarnation, sequence, ...counter }]);
  if (isRefusal(outcome!)) {
    return outcome.text === COUNTER_CHANGED ? messageNotDeleted(outcome.text) : sequenceNotFound(sequence);
  }
  return { success: true };
}

/** Returns what the deletion of a message must carry, so that every node knows the counter's value afterwards. */
async function counterAfterDeletion(
  stores: MessageStores,
  channel: StreamChannel,
  deleted: Sequence,
): Promise<Pick<DeleteMessage, "counter">> {
  const sequence = counterBefore(channel.stream, deleted);
  if (sequence === 0) return {};
  const message = await readStored(stores, channel, sequence);
  return { counter: JSON.stringify([sequence, message && counterIn(message.headers, message.data)]) };
}
