/** The requests of the stall benchmark, in the order in which they are sent: first reads, then changes. */
import type { AdminCommand } from "../../../src/protocol/administration.ts";
import { eventually, TEST_TIMEOUT } from "../../support/deadline.ts";
import { Refused } from "../growth/client.ts";
import type { Node } from "../growth/deployment.ts";
import { header } from "../growth/message_workloads.ts";
import { CHANNEL, type Session } from "./session.ts";

type Request = (session: Session) => Promise<unknown>;

/** The server's limit on the subjects, sources, filters or patterns of a request. */
const LIST_MAX = 10_000;

const PAGES = [
  "/varz",
  "/connz?subs=1&sort=subs",
  "/subsz?subs=1",
  "/accountz",
  "/accstatz",
  "/healthz",
  "/jsz",
  "/jsz?consumers=true&config=true",
  "/metrics",
  "/streaming/serverz",
  "/streaming/storez",
  "/streaming/clientsz?subs=1",
  "/streaming/channelsz?subs=1",
  "/streaming/subsz",
  "/streaming/healthz",
  ...["streams", "consumers", "channels", "subscriptions", "clients", "connections"]
    .map((list) => `/streaming/statusz?list=${list}`),
  "/streaming/statusz?list=consumers&stream=S",
];

function api(operation: string, request: object = {}): Request {
  return ({ client }) => client.api(operation, request);
}

function admin(command: AdminCommand, request: object = {}): Request {
  return (session) => session.admin(command, request);
}

function longList<T>(item: (i: number) => T): T[] {
  return Array.from({ length: LIST_MAX }, (_, i) => item(i));
}

/** Creates a consumer, updates it with any further configurations, and deletes it again. */
function consumer(...configs: readonly object[]): Request {
  return async ({ client }) => {
    for (const config of configs) await client.createConsumer("S", "new", config);
    await client.api("CONSUMER.DELETE.S.new");
  };
}

/** Creates a stream, updates a limit, replaces the names in its configuration, and deletes it again. */
function stream(configOf: (name: string) => object): Request {
  return async ({ client }) => {
    await client.createStream("new", configOf("first"));
    await client.updateStream("new", { max_msgs: 1 });
    await client.updateStream("new", configOf("second"));
    await client.api("STREAM.DELETE.new");
  };
}

function rollUp(scope: string): Request {
  return ({ client }) => client.publish(1, () => "S.0.0", { headers: () => header("Nats-Rollup", scope) });
}

/** Sends the requests without waiting for replies. */
function burst(count: number, send: (session: Session, i: number) => Promise<unknown>): Request {
  return (session) => Promise.all(Array.from({ length: count }, (_, i) => send(session, i)));
}

const READS: Readonly<Record<string, Request>> = {
  ...Object.fromEntries(PAGES.map((path) => [path, (session: Session) => session.page(path)])),
  "/routez?subs=detail of a follower": (session) => session.page("/routez?subs=detail", session.follower),
  "admin: channel.ls": admin("channel.ls"),
  "admin: sub.ls": admin("sub.ls"),
  "admin: client.ls": admin("client.ls"),
  "admin: backup.state": admin("backup.state"),
  "admin: browse subjects": admin("channel.messages", { channel: "$JS.S", view: "subjects" }),
  "admin: browse messages": admin("channel.messages", { channel: "$JS.S", view: "messages", filter: "S.*.none" }),
  "account info": api("INFO"),
  "stream names": api("STREAM.NAMES"),
  "stream names by subject": api("STREAM.NAMES", { subject: "*.x" }),
  "stream list": api("STREAM.LIST"),
  "stream info with deleted messages": api("STREAM.INFO.S", { deleted_details: true }),
  "stream info with subjects": api("STREAM.INFO.S", { subjects_filter: ">", offset: 5 }),
  "consumer names": api("CONSUMER.NAMES.S"),
  "consumer list": api("CONSUMER.LIST.S"),
  "20 consumer lists at once": burst(20, api("CONSUMER.LIST.S")),
  "consumer info": api("CONSUMER.INFO.S.worker0"),
  "get the last by wildcard": api("STREAM.MSG.GET.S", { last_by_subj: "S.*.*" }),
  "get the next by wildcard": api("STREAM.MSG.GET.S", { seq: 1, next_by_subj: "S.*.none" }),
  "get a batch of all messages": ({ client }) => client.getBatch("S", { seq: 1, batch: 1_000_000 }),
  "multi_last with 10,000 patterns": ({ client }) => client.getBatch("S", { multi_last: longList((i) => `S.*.x${i}`) }),
  "back up the stream": (session) => session.backUp("S"),
};

const CATCH_UP = "a wiped follower catches up";

/** What precedes a request, and is not measured. */
export const PREPARATIONS: Readonly<Record<string, Request>> = {
  [CATCH_UP]: async ({ follower }) => await follower?.restartEmpty(),
};

const CHANGES: Readonly<Record<string, Request>> = {
  // A cluster takes snapshots and compacts its log meanwhile.
  "publish 200 MB": async ({ client }) => {
    await client.createStream("new", { max_msgs: 1 });
    await client.publish(3_200, () => "new.x", { payload: new Uint8Array(64 * 1024), window: 16 });
    await client.api("STREAM.DELETE.new");
  },
  [CATCH_UP]: async ({ follower, node }) => {
    if (follower === undefined) throw new Refused("a standalone server has no follower");
    const messagesOn = async (each: Node) => (await each.page<{ messages: number }>("/jsz"))?.messages;
    const messages = await messagesOn(node);
    const isHealthy = async () => (await follower.page<{ status: string }>("/healthz"))?.status === "ok";
    await eventually(async () => await messagesOn(follower) === messages && await isHealthy() || undefined, CATCH_UP);
  },
  "transfer the leadership": ({ client }) => client.stepDown("S"),
  "stream with 10,000 subjects": stream((name) => ({ subjects: longList((i) => `${name}.${i}.*`) })),
  "stream with 10,000 sources": stream((name) => ({ subjects: [], sources: longList((i) => ({ name: name + i })) })),
  "consumer with a filter": consumer({ filter_subject: "S.new.*" }),
  "consumer of the last values": consumer({ filter_subject: "S.>", deliver_policy: "last_per_subject" }),
  "consumer with 10,000 filters": consumer(
    ...["first", "second"].map((name) => ({ filter_subjects: longList((i) => `S.${name}${i}.*`) })),
  ),
  // In a work queue, the wildcard meets the literal token of every other consumer.
  "consumer with 10,000 filters after a wildcard": consumer({ filter_subjects: longList((i) => `S.*.x${i}.y`) }),
  "300 consumers at once": burst(300, async ({ client }, i) => {
    await client.createConsumer("S", `new${i}`, { filter_subject: `S.new${i}.*` });
    await client.api(`CONSUMER.DELETE.S.new${i}`);
  }),
  "publish": ({ client }) => client.publish(1, () => "S.0.0"),
  "1,000 publishes at once": ({ client }) => client.publish(1_000, (i) => `S.0.${i}`),
  "ack": ({ client, lastDelivery }) => client.connection.request(lastDelivery, "+ACK", { timeout: TEST_TIMEOUT }),
  "delete a message": api("STREAM.MSG.DELETE.S", { seq: 5 }),
  "pause the consumer": api("CONSUMER.PAUSE.S.worker0", { pause_until: "2000-01-01T00:00:00Z" }),
  "change the ack wait": (session) => session.updateConsumer({ ack_wait: 1_800e9 }),
  "widen the filter": (session) =>
    session.updateConsumer({ filter_subject: undefined, filter_subjects: ["S.0.>", "S.w"] }),
  "change to interest retention": ({ client }) => client.updateStream("S", { retention: "interest" }),
  "reset the consumer": api("CONSUMER.RESET.S.worker0", { seq: 500_000 }),
  "roll up a subject": rollUp("sub"),
  "purge by filter": api("STREAM.PURGE.S", { filter: "S.*.1" }),
  "delete the consumer": api("CONSUMER.DELETE.S.worker0"),
  "purge all but 10": api("STREAM.PURGE.S", { keep: 10 }),
  "roll up all": rollUp("all"),
  "delete the stream": api("STREAM.DELETE.S"),
  "STAN: close": ({ stan }) => stan.close(),
  "STAN: resume the durable": async (session) => {
    const { length } = session.durable.received;
    await session.resumeDurable();
    await session.durable.take(length);
  },
  "admin: channel.purge": admin("channel.purge", { channel: CHANNEL, before: 100_001 }),
  "STAN: unsubscribe": ({ durable }) => durable.unsubscribe(),
  "close all connections": async ({ connections, node }) => {
    const count = async () => (await node.page<{ connections: number }>("/varz"))!.connections;
    const others = await count() - connections.length;
    for (const connection of connections) connection.close();
    await eventually(async () => await count() <= others || undefined, "the end of the connections");
  },
};

export const REQUESTS: Readonly<Record<string, Request>> = { ...READS, ...CHANGES };
