/** Maps channels to streams and durables to consumers, and lists what JetStream cannot preserve. */
import { parseDuration } from "../../config/language/mod.ts";
import type { ChannelView, SubscriptionView } from "../../protocol/administration.ts";
import { type Millis, millisFromNanos } from "../../protocol/units.ts";
import { Names } from "../../protocol/jetstream/mod.ts";

/** A limit of 0 is unlimited. */
export interface StreamPlan {
  readonly channel: string;
  readonly stream: string;
  readonly storage: "file" | "memory";
  readonly replicas: number;
  readonly maxMessages: number;
  readonly maxBytes: number;
  readonly maxAge: Millis;
  readonly maxConsumers: number;
  readonly consumers: readonly ConsumerPlan[];
}

/** The consumer for a durable or a durable queue group. */
export interface ConsumerPlan {
  /** As commands name it: the durable's name, or `<durable>:<group>`. */
  readonly subscription: string;
  /** The durable's client ID; empty for a group. */
  readonly client: string;
  readonly consumer: string;
  readonly ackWait: Millis;
  /** The maximum number of messages in flight, summed over all members. */
  readonly maxPending: number;
}

export interface Plan {
  readonly streams: readonly StreamPlan[];
  /** One sentence for each thing that JetStream does not preserve. */
  readonly losses: readonly string[];
}

export interface PlanOptions {
  readonly replicas: number;
}

export interface Wanted {
  readonly wanted?: (channel: string) => boolean;
  readonly subscriptions?: readonly SubscriptionView[];
}

/** The extra bytes that a stream accounts for each message. */
const EXTRA_BYTES = 150;
/** Headroom for the temporary consumers that tools create to browse a stream. */
const EXTRA_CONSUMERS = 10;

/** Plans channels incrementally. An assigned name never changes. */
export class Planner {
  readonly #names = new Names();
  readonly #options: PlanOptions;

  constructor(options: PlanOptions) {
    this.#options = options;
  }

  /** `channels`: all channels, because names must not collide. `wanted`: those to migrate. */
  plan(channels: readonly ChannelView[], { wanted = () => true, subscriptions = [] }: Wanted = {}): Plan {
    const possible = channels.filter(({ name, stream }) =>
      stream?.indexed !== true && refusalToCopy(name) === undefined
    );
    this.#names.add(possible.map(({ name }) => name));
    const isWanted = ({ name }: ChannelView) => wanted(name);
    return {
      streams: possible.filter(isWanted).map((channel) => {
        return this.#streamOf(
          channel,
          subscriptions.filter((each) => each.channel === channel.name && each.is_durable),
        );
      }),
      losses: lossesOf(channels.filter(isWanted), subscriptions.filter(({ channel }) => wanted(channel))),
    };
  }

  #streamOf(channel: ChannelView, durables: readonly SubscriptionView[]): StreamPlan {
    const { name, max_msgs, max_bytes, max_age, max_subs, msgs } = channel;
    return {
      channel: name,
      stream: this.#names.of(name),
      storage: "file",
      replicas: this.#options.replicas,
      maxMessages: max_msgs,
      maxBytes: max_bytes === 0 ? 0 : max_bytes + EXTRA_BYTES * (max_msgs || msgs),
      maxAge: millisFromNanos(parseDuration(max_age)),
      maxConsumers: max_subs === 0 ? 0 : max_subs + EXTRA_CONSUMERS,
      consumers: consumersOf(durables),
    };
  }
}

/** All members of a group share one consumer. */
function consumersOf(durables: readonly SubscriptionView[]): ConsumerPlan[] {
  const places = Map.groupBy(durables, placeOf);
  const names = new Names();
  names.add([...places.keys()]);
  return [...places].map(([place, members]) => {
    const [{ client_id, durable_name, queue_name, ack_wait }] = members as [SubscriptionView];
    return {
      subscription: queue_name || durable_name,
      client: queue_name === "" ? client_id : "",
      consumer: names.of(place),
      ackWait: ack_wait * 1_000,
      maxPending: members.reduce((sum, { max_inflight }) => sum + max_inflight, 0),
    };
  });
}

function placeOf({ client_id, durable_name, queue_name }: SubscriptionView): string {
  return queue_name === "" ? `${client_id}_${durable_name}` : queue_name.replace(":", "_");
}

/** Returns why a channel's name cannot be a stream's subject, or `undefined` if it can. */
export function refusalToCopy(channel: string): string | undefined {
  if (/\s/.test(channel)) return "its name has blanks";
  if (/^\$(JS|SYS)(\.|$)/.test(channel)) return "its name is reserved by NATS";
  return undefined;
}

function lossesOf(channels: readonly ChannelView[], subscriptions: readonly SubscriptionView[]): string[] {
  const impossible = channels.flatMap(({ name, stream }) => {
    if (stream?.indexed === true) {
      return [`Stream ${JSON.stringify(stream.name)} is copied once, as it is: stop its clients before the copy.`];
    }
    const reason = refusalToCopy(name);
    return reason === undefined ? [] : [`Channel ${JSON.stringify(name)} cannot be a stream: ${reason}.`];
  });
  const idle = channels.filter(({ max_inactivity }) => max_inactivity !== "0s").length;
  const passing = subscriptions.filter(({ is_durable }) => !is_durable).length;
  return [
    ...impossible,
    ...idle === 0 ? [] : [`Streams are not deleted when inactive: ${idle} channels are.`],
    ...passing === 0
      ? []
      : [`Subscriptions that are not durable (${passing} now) must be recreated by their applications.`],
    "Delivery counts start again at 1.",
    "There are no client ids: several processes may use one consumer, and nobody is told that one of them is gone.",
    "Applications acknowledge each message themselves: the client libraries do not do it after a callback any more.",
  ];
}
