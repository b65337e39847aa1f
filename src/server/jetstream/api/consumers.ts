/** The consumer requests of the JetStream API. */
import {
  type ApiError,
  ApiErrors,
  type ConsumerConfig,
  parseApiTime,
  pauseLeft,
} from "../../../protocol/jetstream/mod.ts";
import type { Operation } from "../../../protocol/operations/operations.ts";
import type { Awaitable, Sequence } from "../../../protocol/units.ts";
import { ackFloorOf, type Consumer, consumerInUse, type StreamChannel } from "../../../streaming/mod.ts";
import { type ApiOperations, type ApiReply, type ApiRequest, fieldsOf, optionsOf, withIdentity } from "./api.ts";
import { identityOf } from "../mirror/stream_identity.ts";
import { asBegun, commitOn, type ConsumerDependencies, infoOf, keyOf, settingOf } from "./consumer_commits.ts";
import { createConsumer } from "./consumer_creation.ts";
import { refusalByVersion } from "../errors.ts";
import { isListed } from "../mirror/mirror_consumers.ts";
import { pageOf } from "./lists.ts";
import { sharedGroups, type ShownConsumer } from "./shared_groups.ts";
import { apiTime } from "../read/stored_copy.ts";
import { messagesOf, onStream } from "./streams.ts";
import { Feature } from "../../../protocol/features.ts";

const LIST_MAX = 256;
const NAMES_MAX = 1_024;

export function consumerOperations(deps: ConsumerDependencies): ApiOperations {
  const named = (handle: (channel: StreamChannel, consumer: ShownConsumer) => Awaitable<ApiReply>) => {
    return (request: ApiRequest) =>
      onStream(deps, request, (channel) => {
        const consumer = findConsumer(channel, request.names[1] ?? "");
        return consumer === undefined ? ApiErrors.consumerNotFound : handle(channel, consumer);
      });
  };
  const serialized = (handle: (request: ApiRequest) => Awaitable<ApiReply>) => (request: ApiRequest) =>
    deps.mutations.run(keyOf(request.names[0] ?? "", request.names[1] ?? ""), () => handle(request));
  return {
    "CONSUMER.CREATE": {
      replyType: "consumer_create_response",
      isRepeatable: true,
      handle: (request) => createConsumer(deps, request, false),
    },
    "CONSUMER.DURABLE.CREATE": {
      replyType: "consumer_create_response",
      isRepeatable: true,
      handle: (request) => createConsumer(deps, request, true),
    },
    "CONSUMER.INFO": {
      replyType: "consumer_info_response",
      isRepeatable: true,
      handle: named((channel, consumer) => infoOf(deps, channel, consumer)),
    },
    "CONSUMER.DELETE": {
      replyType: "consumer_delete_response",
      handle: serialized(named((channel, consumer) => remove(deps, channel, consumer))),
    },
    "CONSUMER.PAUSE": {
      replyType: "consumer_pause_response",
      isRepeatable: true,
      handle: serialized((request) => named((channel, consumer) => pause(deps, channel, consumer, request))(request)),
    },
    "CONSUMER.RESET": {
      replyType: "consumer_reset_response",
      handle: serialized((request) => named((channel, consumer) => reset(deps, channel, consumer, request))(request)),
    },
    "CONSUMER.NAMES": {
      replyType: "consumer_names_response",
      isRepeatable: true,
      handle: (request) =>
        onStream(deps, request, (channel) => {
          const { items, ...page } = pageOf(request, consumersOf(channel).filter(isListed), NAMES_MAX);
          return { ...page, consumers: items.map(({ name }) => name) };
        }),
    },
    "CONSUMER.LIST": {
      replyType: "consumer_list_response",
      isRepeatable: true,
      handle: (request) =>
        onStream(deps, request, (channel) => {
          const { items, ...page } = pageOf(request, consumersOf(channel).filter(isListed), LIST_MAX);
          return { ...page, consumers: items.map((consumer) => infoOf(deps, channel, consumer)) };
        }),
    },
  };
}

/** Returns the consumer of that name, or the STAN durable that is listed under it. */
export function findConsumer(channel: StreamChannel, name: string): ShownConsumer | undefined {
  return channel.consumers.get(name) ?? sharedGroups(channel).get(name);
}

/** Returns the consumers and the STAN durables, sorted by name. */
export function consumersOf(channel: StreamChannel): ShownConsumer[] {
  return [...channel.consumers.values(), ...sharedGroups(channel).values()].sort((a, b) => a.name < b.name ? -1 : 1);
}

/** Returns the consumer. A STAN durable that is only listed as a consumer is converted into one first. */
export async function adopt(
  deps: ConsumerDependencies,
  channel: StreamChannel,
  shown: ShownConsumer,
): Promise<Consumer | undefined> {
  await deps.mutations.run(keyOf(channel.stream.config.name, shown.name), async () => {
    if (!channel.consumers.has(shown.name)) await commitOn(deps, [settingOf(deps, channel, shown)]);
  });
  return channel.consumers.get(shown.name);
}

/** Pauses deliveries until `pause_until`. A time in the past resumes them. */
async function pause(
  deps: ConsumerDependencies,
  channel: StreamChannel,
  shown: ShownConsumer,
  request: ApiRequest,
): Promise<ApiReply> {
  const until = optionsOf(request).time("pause_until");
  const { pause_until: before, ...rest } = shown.config;
  const left = pauseLeft({ ...(until && { pause_until: until }) }, deps.clock.earliest());
  const config: ConsumerConfig = left > 0n ? { ...rest, pause_until: until! } : rest;
  const refusal = await commitOn(deps, [settingOf(deps, channel, { ...shown, config })]);
  if (refusal !== undefined) return refusal;
  if (config.pause_until !== before) {
    deps.advisories.pause(channel.stream.config.name, shown.name, left > 0n, until ?? apiTime(0n));
  }
  return {
    paused: left > 0n,
    pause_until: until ?? apiTime(0n),
    ...(left > 0n ? { pause_remaining: Number(left) } : {}),
  };
}

/** Moves the consumer to the requested sequence, or back to its ack floor. Its consumer sequence begins again at 1. */
async function reset(
  deps: ConsumerDependencies,
  channel: StreamChannel,
  shown: ShownConsumer,
  request: ApiRequest,
): Promise<ApiReply> {
  const { name, config, group } = shown;
  const asked = fieldsOf(request).sequence("seq") ?? 0;
  const time = asked === 0 ? undefined : parseApiTime(config.opt_start_time ?? "");
  const startByTime = time === undefined ? 0 : await messagesOf(deps, channel).sequenceAt(time);
  if (deps.machine.state.channels.get(channel.name) !== channel) return ApiErrors.streamNotFound;
  if (group.members.some(({ consumer, offline }) => consumer === undefined && !offline)) {
    return invalidReset(consumerInUse(shown));
  }
  const sequence = asked || ackFloorOf(shown).sequence + 1;
  const setting = settingOf(deps, channel, { name, group, config: { ...config, reset_seq: sequence } });
  const start = { kind: "sequence", sequence } as const;
  const restart: Operation = {
    kind: "restart consumer",
    channel: channel.name,
    consumer: name,
    start,
    renumbers: true,
  };
  const refusal = (asked === 0 ? undefined : refusalToReset(config, asked, startByTime)) ??
    refusalByVersion(deps.journal, Feature.consumerOptions, "a consumer reset") ??
    await commitOn(deps, [setting, restart]);
  if (refusal !== undefined) return refusal;
  if (deps.machine.state.channels.get(channel.name) !== channel) return ApiErrors.streamNotFound;
  const consumer = channel.consumers.get(name);
  if (consumer === undefined) return ApiErrors.consumerNotFound;
  deps.services.restarted(consumer);
  const reply = { ...infoOf(deps, channel, asBegun({ ...consumer, begunAt: sequence - 1 })), reset_seq: sequence };
  return request.streamIdentity === undefined ? reply : withIdentity(reply, identityOf(channel.stream));
}

/** Deletes the consumer, unless its group currently has STAN members. */
async function remove(deps: ConsumerDependencies, channel: StreamChannel, shown: ShownConsumer): Promise<ApiReply> {
  const { name } = shown;
  const adoption = channel.consumers.has(name) ? [] : [settingOf(deps, channel, shown)];
  const deletion: Operation = { kind: "delete consumer", channel: channel.name, consumer: name };
  const refusal = await commitOn(deps, [...adoption, deletion]);
  if (refusal !== undefined) return refusal;
  deps.advisories.consumer(channel.stream.config.name, name, "delete");
  return { success: true };
}

/** Deletes a consumer that has been inactive for too long, unless another one has taken its name meanwhile. */
export function removeInactive(deps: ConsumerDependencies, consumer: Consumer): Promise<unknown> {
  const channel = consumer.sub.channel as StreamChannel;
  const isPresent = () => deps.machine.state.channels.get(channel.name)?.consumers.get(consumer.name) === consumer;
  const key = keyOf(channel.stream.config.name, consumer.name);
  return deps.mutations.run(key, () => isPresent() ? remove(deps, channel, consumer) : undefined);
}

/** A consumer's start, like a stream's `first_seq`, must leave room for exact arithmetic. */
const SEQUENCE_MAX = 2 ** 52;

function invalidReset(reason: string): ApiError {
  return { code: 400, err_code: 10204, description: `invalid reset: ${reason}` };
}

/**
 * A reset must not reach messages that the deliver policy excludes. `startByTime` is the first sequence at or after the
 * consumer's start time, if it has one.
 */
function refusalToReset(
  config: ConsumerConfig,
  sequence: Sequence,
  startByTime: Sequence,
): ApiError | undefined {
  if (sequence > SEQUENCE_MAX) return invalidReset(`sequence ${sequence} is above the maximum of ${SEQUENCE_MAX}`);
  switch (config.deliver_policy) {
    case "all":
      return undefined;
    case "by_start_sequence":
      return sequence < config.opt_start_seq! ? invalidReset("below start seq") : undefined;
    case "by_start_time":
      return sequence < startByTime ? invalidReset("below start time") : undefined;
    default:
      return invalidReset("not allowed");
  }
}
