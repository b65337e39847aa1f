/** Workloads that grow in streams, consumers, subjects or connections. */
import { eventually, TEST_TIMEOUT } from "../../support/deadline.ts";
import { RawNatsClient } from "../../support/nats/raw_nats_client.ts";
import { repeat } from "./client.ts";
import type { Run, Workload } from "./workload.ts";

/** A publish may cost this many times what it costs with 10 consumers. */
const PUBLISH_GROWTH_MAX = 2;

/** Reports the memory that each of `size` things added, garbage included. */
function memoryEach({ servers, figures, size }: Run, before: number): void {
  figures.size("memory for each", (servers.memory - before) * 1_024 / size, "kB");
}

async function streams(run: Run): Promise<void> {
  const { servers, client, figures, size } = run;
  const node = servers.nodes[0]!;
  const before = servers.memory;
  const create = async (i: number) => {
    await client.createStream(`S${i}`);
    await client.publish(1, () => `S${i}.x`);
  };
  figures.cost("create", await servers.costOf(() => repeat(size, create, 4)));
  memoryEach(run, before);
  figures.cost("/jsz with details", await servers.costOf(() => node.page("/jsz?consumers=true&config=true")));
  figures.cost("/metrics", await servers.costOf(() => node.page("/metrics")));
  figures.cost("list", await servers.costOf(() => client.api("STREAM.LIST")));
  await node.process.terminate();
  await node.start();
  await eventually(() => client.state(`S${size - 1}`, 1_000).catch(() => undefined), "the restart");
  figures.cpu("restart", servers.cpu);
}

/** Returns the CPU time of one publish to one of the first ten consumers: the least of a few rounds. */
async function publishCost({ servers, client }: Run, stream: string, count: number, window: number): Promise<number> {
  const round = () => servers.cpuOf(() => client.publish(count, (i) => `${stream}.${i % 10}.x`, { window }));
  let least = Infinity;
  await repeat(4, async () => least = Math.min(least, await round() / count));
  return least;
}

async function consumers(run: Run): Promise<void> {
  const { servers, client, figures, size } = run;
  const create = (i: number) => client.createConsumer("S", `C${i}`, { filter_subject: `S.${i}.*` });
  await client.createStream("S");
  await repeat(10, create);
  const few = await publishCost(run, "S", 20_000, 1_000);
  await client.api("STREAM.PURGE.S");
  const before = servers.memory;
  figures.cost("create", await servers.costOf(() => repeat(size - 10, (i) => create(i + 10), 4)));
  memoryEach(run, before);
  const many = await publishCost(run, "S", 20_000, 1_000);
  figures.cpu("one pipelined publish", many, PUBLISH_GROWTH_MAX);
  figures.size("the same, relative to 10 consumers", many / few, "×", PUBLISH_GROWTH_MAX);
  figures.cost("/jsz with details", await servers.costOf(() => servers.nodes[0]!.page("/jsz?consumers=true")));
  figures.cost("purge", await servers.costOf(() => client.api("STREAM.PURGE.S")));
  figures.cost("delete the stream", await servers.costOf(() => client.api("STREAM.DELETE.S")));
}

async function watchers(run: Run): Promise<void> {
  const { client, figures, size } = run;
  const watch = (i: number) => client.watch("B", { filter_subject: `B.${i}.*` }, () => {});
  await client.createBucket("B");
  await repeat(10, watch);
  const few = await publishCost(run, "B", 1_000, 1);
  await repeat(size - 10, (i) => watch(i + 10), 4);
  const many = await publishCost(run, "B", 1_000, 1);
  figures.cpu("one put", many, PUBLISH_GROWTH_MAX);
  figures.size("the same, relative to 10 watchers", many / few, "×", PUBLISH_GROWTH_MAX);
}

async function delayedNaks({ servers, client, figures, size }: Run): Promise<void> {
  await client.createStream("S");
  await client.createConsumer("S", "C", { max_ack_pending: -1, ack_wait: 3_600e9 });
  await client.publish(size, () => "S.x");
  const replies: string[] = [];
  await client.pull("S", "C", size, ({ reply }) => replies.push(reply!));
  const redeliver = async () => {
    replies.forEach((reply, i) => client.connection.publish(reply, `-NAK {"delay":${1e9 + i * 7_919 % 1_000 * 1e6}}`));
    await client.pull("S", "C", size, (message) => message.respond());
  };
  figures.cost("NAK and redeliver", await servers.costOf(redeliver));
}

async function manyPending({ servers, client, figures, size }: Run): Promise<void> {
  await client.createStream("S");
  await client.publish(size, () => "S.x");
  let last = "";
  for (const policy of ["explicit", "all"]) {
    await client.createConsumer("S", policy, { ack_policy: policy, max_ack_pending: -1, ack_wait: 3_600e9 });
    await client.pull("S", policy, size, ({ reply }) => last = reply!);
  }
  const ack = () => client.connection.request(last, "+ACK", { timeout: TEST_TIMEOUT });
  figures.cost("ack all at once", await servers.costOf(ack));
  figures.cost("purge", await servers.costOf(() => client.api("STREAM.PURGE.S")));
}

/** On an interest stream, a cumulative ack also removes the messages. */
async function cumulativeAck({ servers, client, figures, size }: Run): Promise<void> {
  await client.createStream("S", { retention: "interest" });
  await client.createConsumer("S", "C", { ack_policy: "all", max_ack_pending: -1, ack_wait: 3_600e9 });
  await client.publish(size, (i) => `S.${i % 1_000}`);
  let last = "";
  await client.pull("S", "C", size, ({ reply }) => last = reply!);
  const ack = async () => {
    await client.connection.request(last, "+ACK", { timeout: TEST_TIMEOUT });
    await eventually(async () => (await client.state("S")).messages === 0 || undefined, "the removal");
  };
  figures.cost("ack and remove all", await servers.costOf(ack));
}

async function purgeWithConsumers({ servers, client, figures, size }: Run): Promise<void> {
  await client.createStream("S");
  await repeat(300, (i) => client.createConsumer("S", `C${i}`), 4);
  const fill = () => client.publish(size, (i) => `S.${i % 2}.${i % 1_000}`);
  const purge = async (row: string, request: object) => {
    await fill();
    figures.cost(row, await servers.costOf(() => client.api("STREAM.PURGE.S", request)));
  };
  await purge("purge all", {});
  await purge("purge all but 10", { keep: 10 });
  await purge("purge half by subject", { filter: "S.0.*" });
}

async function manySubjects({ servers, client, figures, size }: Run): Promise<void> {
  const subjects = (prefix: string) => Array.from({ length: size }, (_, i) => `${prefix}.${i}.*`);
  await client.createStream("A", { subjects: subjects("A") });
  figures.cost("create a stream", await servers.costOf(() => client.createStream("B", { subjects: subjects("B") })));
  const update = () => client.updateStream("B", { subjects: [...subjects("B").slice(1), "C"] });
  figures.cost("replace one subject", await servers.costOf(update));
  const create = () => client.createConsumer("A", "C", { filter_subjects: subjects("A") });
  figures.cost("create a consumer with as many filters", await servers.costOf(create));
  figures.cost("delete both", await servers.costOf(() => client.api("STREAM.DELETE.A")));
}

async function connections(run: Run): Promise<void> {
  const { servers, figures, size } = run;
  const node = servers.nodes[0]!;
  const before = servers.memory;
  const clients: RawNatsClient[] = [];
  const open = async (i: number) => {
    const client = await RawNatsClient.connect(node.port);
    clients.push(client);
    await client.ask(`CONNECT {"verbose":false}\r\nSUB inbox.${i}.* 1\r\n`);
  };
  figures.cost("connect", await servers.costOf(() => repeat(size, open, 16)));
  memoryEach(run, before);
  figures.cost("/connz", await servers.costOf(() => node.page("/connz?subs=true")));
  const close = async () => {
    for (const client of clients) client.close();
    const isClosed = async () => (await node.page<{ connections: number }>("/varz"))!.connections < 10 || undefined;
    await eventually(isClosed, "the end of the connections");
  };
  figures.cost("close all at once", await servers.costOf(close));
}

export const ASSET_WORKLOADS: readonly Workload[] = [
  { name: "streams", unit: "streams", size: 500, run: streams },
  { name: "consumers", unit: "filtered consumers", size: 1_000, run: consumers },
  { name: "watchers", unit: "KV watchers", size: 100, run: watchers },
  { name: "naks", unit: "pending messages", size: 10_000, run: delayedNaks },
  { name: "pending", unit: "pending messages", size: 10_000, run: manyPending },
  { name: "cumulative-ack", unit: "pending messages", size: 10_000, run: cumulativeAck },
  { name: "cumulative-ack-cluster", unit: "pending messages", size: 10_000, nodes: 3, run: cumulativeAck },
  { name: "purges", unit: "messages, 300 idle consumers", size: 20_000, run: purgeWithConsumers },
  { name: "subjects", unit: "subjects", size: 300, run: manySubjects },
  { name: "connections", unit: "connections", size: 1_000, run: connections },
];
