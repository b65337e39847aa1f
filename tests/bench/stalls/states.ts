/**
 * The large states of the stall benchmark. Each has a stream `S` with subjects `S.<group>.<key>`, and a consumer `worker0` of
 * group 0.
 */
import { repeat } from "../growth/client.ts";
import { CHANNEL, type Session } from "./session.ts";

export interface State {
  /** Selects the state on the command line. */
  readonly name: string;
  readonly description: string;
  build(session: Session): Promise<void>;
}

const FEATURES = { allow_direct: true, allow_rollup_hdrs: true };
const CONSUMER = { filter_subject: "S.0.*", max_ack_pending: -1, ack_wait: 3_600e9 };

interface Shape {
  readonly config?: object;
  readonly messages?: number;
  readonly subjectOf?: (i: number) => string;
  /** Each has a group of subjects of its own, unless `filterOf` says otherwise. */
  readonly consumers?: number;
  readonly filterOf?: (i: number) => string;
  /** The number of messages that `worker0` has delivered without an ack. */
  readonly pending?: number;
}

async function buildStream(session: Session, shape: Shape): Promise<void> {
  const { client } = session;
  const { config, messages = 100, subjectOf = (i) => `S.${i % 2}.${i}`, consumers = 1, pending = 10 } = shape;
  const { filterOf = (i) => `S.${i}.*` } = shape;
  await client.createStream("S", { ...FEATURES, ...config });
  await repeat(
    consumers,
    (i) => client.createConsumer("S", `worker${i}`, { ...CONSUMER, filter_subject: filterOf(i) }),
    8,
  );
  await client.publish(messages, subjectOf);
  await client.pull("S", "worker0", pending, ({ reply }) => session.lastDelivery = reply!);
}

function streamState(name: string, description: string, shape: Shape): State {
  return { name, description, build: (session) => buildStream(session, shape) };
}

/** A state with a small stream `S`. */
function otherState(name: string, description: string, add: (session: Session) => Promise<unknown>): State {
  return {
    name,
    description,
    build: async (session) => void await Promise.all([buildStream(session, {}), add(session)]),
  };
}

export const STATES: readonly State[] = [
  streamState("keys", "1,000,000 keys", { messages: 1_000_000 }),
  streamState("backlog", "1,000,000 messages of interest", {
    config: { retention: "interest" },
    messages: 1_000_000,
    subjectOf: (i) => `S.0.${i % 1_000}`,
  }),
  streamState("pending", "100,000 pending messages", { messages: 200_000, pending: 100_000 }),
  streamState("filters", "10,000 filtered consumers", {
    consumers: 10_000,
    messages: 20_000,
    subjectOf: (i) => `S.${i % 10_000}.x`,
    pending: 2,
  }),
  streamState("fan-out", "10,000 consumers of all messages", { consumers: 10_000, filterOf: () => "S.>" }),
  streamState("queue", "a work queue with 10,000 consumers", { config: { retention: "workqueue" }, consumers: 10_000 }),
  streamState("subjects", "a stream with 10,000 subjects", {
    config: { subjects: Array.from({ length: 10_000 }, (_, i) => `S.${i}.>`) },
  }),
  otherState("sources", "a stream with 10,000 sources", ({ client }) => {
    const sources = Array.from({ length: 10_000 }, (_, i) => ({ name: `absent${i}` }));
    return client.createStream("copy", { subjects: [], sources });
  }),
  otherState("streams", "5,000 streams", ({ client }) =>
    repeat(5_000, async (i) => {
      await client.createStream(`T${i}`);
      await client.publish(1, () => `T${i}.x`);
    }, 4)),
  otherState(
    "clients",
    "10,000 connections with 10 subscriptions each",
    (session) =>
      repeat(10_000, (i) => session.addConnection(Array.from({ length: 10 }, (_, j) => `inbox.${i}.${j}.*`)), 16),
  ),
  otherState("stan", "a STAN client with 10,000 subscriptions and 100,000 pending messages", async (session) => {
    await repeat(10_000, (i) => session.stan.subscribe(`channel${i % 20}`), 16);
    await repeat(100_000, () => session.stan.publish(CHANNEL, "x"), 500);
    await session.durable.take(100_000);
  }),
];
