/** Workloads that grow in messages or keys. */
import { headers, type MsgHdrs } from "@nats-io/transport-node";
import { canLimitMemory } from "../../support/processes/control_group.ts";
import { eventually, TEST_TIMEOUT } from "../../support/deadline.ts";
import { repeat } from "./client.ts";
import { MB, sleep } from "./usage.ts";
import type { Run, Workload } from "./workload.ts";

/** The disk space that a stream may take at rest beyond twice its live bytes, in MB. */
const STREAM_OVERHEAD = 16;
/** The bound of a node's Raft log with its reserve, in MB. */
const RAFT_LOG_MAX = 145 + 16;
/** A standalone server's write-ahead log, in MB. */
const WAL_MAX = 9;
/** How long compaction may take after the last write, in seconds. */
const COMPACTION_TIMEOUT = 60;
const CATCH_UP_LIMIT = 256;
/** Short requests are repeated this often, after as many that warm up the compiler. */
const REPEATS = 100;

/** Each device has ten keys, and each site a tenth of the devices. */
function keyOf(i: number): string {
  const device = Math.floor(i / 10);
  return `B.site${device % 10}.device${device}.key${i % 10}`;
}

export function header(name: string, value: string): MsgHdrs {
  const all = headers();
  all.set(name, value);
  return all;
}

async function diskAtRest({ servers, client, figures }: Run, stream: string): Promise<void> {
  const { bytes } = await client.state(stream);
  const max = 2 * bytes / MB + STREAM_OVERHEAD + (servers.nodes.length > 1 ? RAFT_LOG_MAX : WAL_MAX);
  for (let waited = 0; waited < COMPACTION_TIMEOUT && servers.disk > max; waited++) await sleep(1_000);
  figures.size("disk at rest", servers.disk, "MB", max);
}

async function restart({ servers, client, figures }: Run, stream: string): Promise<void> {
  const { messages } = await client.state(stream);
  await Promise.all(servers.nodes.map(({ process }) => process.terminate()));
  await Promise.all(servers.nodes.map((node) => node.start()));
  const isWhole = () => client.state(stream, 1_000).then((state) => state.messages === messages, () => false);
  await eventually(async () => await isWhole() || undefined, "the restart");
  figures.cpu("restart", servers.cpu);
  figures.size("memory after the restart", servers.memory, "MB");
}

async function overwrite(run: Run): Promise<void> {
  const { servers, client, figures, size } = run;
  await client.createBucket("B");
  await client.publish(1, () => "B.old");
  const write = () => client.publish(size, (i) => `B.${i % 1_000}`, { payload: new Uint8Array(256) });
  figures.cost("write", await servers.costOf(write));
  await diskAtRest(run, "B");
  await restart(run, "B");
}

async function workQueue(run: Run): Promise<void> {
  const { servers, client, figures, size } = run;
  await client.createStream("Q", { retention: "workqueue" });
  await client.createConsumer("Q", "worker", { filter_subject: "Q.job", max_ack_pending: -1 });
  await client.publish(1, () => "Q.unclaimed");
  const work = async () => {
    await repeat(size / 10_000, async () => {
      await client.publish(10_000, () => "Q.job");
      await client.pull("Q", "worker", 10_000, (message) => message.respond());
    });
    await eventually(async () => (await client.state("Q")).messages === 1 || undefined, "the last ack");
  };
  figures.cost("publish and consume", await servers.costOf(work));
  await diskAtRest(run, "Q");
}

async function subjectLimit(run: Run): Promise<void> {
  const { servers, client, figures, size } = run;
  await client.createStream("S", { max_msgs_per_subject: 10 });
  await client.publish(1, () => "S.old");
  figures.cost("write", await servers.costOf(() => client.publish(size, (i) => `S.${i % 1_000}`)));
  await diskAtRest(run, "S");
}

async function keys(run: Run): Promise<void> {
  const { servers, client, figures, size } = run;
  const each = async (row: string, request: (device: string, i: number) => Promise<unknown>) => {
    const all = () => repeat(REPEATS, (i) => request(`device${i * 7_919 % (size / 10)}`, i));
    figures.stall(row, (await servers.costOf(all)).stall);
    figures.cpu(row, await servers.cpuOf(all) / REPEATS);
  };
  await client.createBucket("B");
  figures.cost("fill", await servers.costOf(() => client.publish(size, keyOf)));
  await restart(run, "B");
  await each("wildcard watcher of 10 keys", (device) => client.readLast("B", `B.*.${device}.>`, 10));
  await each("multi_last of 10 keys", (device) => client.getBatch("B", { multi_last: [`B.*.${device}.*`] }, 10));
  await each("direct get of the next 10", (_, i) => client.getBatch("B", { seq: i + 1, batch: 10 }, 10));
  await each("the same with a filter", (device) => {
    return client.getBatch("B", { next_by_subj: `B.*.${device}.*`, batch: 10 }, 10);
  });
  await each("the same, matching a tenth", (_, i) => {
    return client.getBatch("B", { seq: i + 1, next_by_subj: "B.site3.>", batch: 10 }, 10);
  });
  figures.cost("list all keys", await servers.costOf(() => client.readLast("B", "B.>", size)));
  const subjects = () => client.api("STREAM.INFO.B", { subjects_filter: ">" });
  figures.cost("stream info with subjects", await servers.costOf(subjects));
  figures.cost("purge a tenth", await servers.costOf(() => client.api("STREAM.PURGE.B", { filter: "B.site3.>" })));
  figures.cost("purge all", await servers.costOf(() => client.api("STREAM.PURGE.B")));
}

async function searches({ servers, client, figures, size }: Run): Promise<void> {
  const filters = (count: number) => Array.from({ length: count }, (_, i) => `B.*.device${i * 100}.key1`);
  const create = async (row: string, name: string, config: object) =>
    figures.cost(row, await servers.costOf(() => client.createConsumer("B", name, config)));
  await client.createBucket("B", { max_msgs_per_subject: 2 });
  await client.publish(size, (i) => keyOf(i % (size * 0.9)));
  await create("consumer with 90 wildcard filters", "many", { filter_subjects: filters(90) });
  await create("consumer of the last values", "last", { filter_subject: "B.>", deliver_policy: "last_per_subject" });
  const get = () => client.getBatch("B", { multi_last: filters(90) }, 90);
  figures.cost("multi_last with 90 wildcard filters", await servers.costOf(get));
  const mirror = async () => {
    await client.createStream("M", { subjects: [], mirror: { name: "B" } });
    await eventually(async () => (await client.state("M")).messages === size || undefined, "the mirror");
  };
  figures.cost("a mirror catches up", await servers.costOf(mirror));
}

async function replicatedKeys({ servers, client, figures, size }: Run): Promise<void> {
  await client.createBucket("B");
  figures.cost("fill", await servers.costOf(() => client.publish(size, keyOf)));
  const node = servers.nodes.at(-1)!;
  // nats-server does not adapt to a limit, and so runs without one.
  await node.restartEmpty(canLimitMemory && servers.product.isOwn ? CATCH_UP_LIMIT : undefined);
  let peak = 0;
  const sampler = setInterval(() => peak = Math.max(peak, node.process.running ? node.memory || 0 : NaN), 20);
  const hasCaughtUp = async () => {
    if (!node.process.running) throw new Error(`the wiped node exited with ${await node.process.exit()}`);
    if ((await node.page<{ messages: number }>("/jsz"))?.messages !== size) return undefined;
    return (await node.page<{ status: string }>("/healthz"))?.status === "ok" || undefined;
  };
  try {
    figures.cost("a wiped node catches up", await servers.costOf(() => eventually(hasCaughtUp, "the catch-up")));
  } finally {
    clearInterval(sampler);
  }
  figures.size("its peak memory", peak, "MB", CATCH_UP_LIMIT);
}

async function messageIds({ servers, client, figures, size }: Run): Promise<void> {
  await client.createStream("S", { allow_msg_ttl: true, duplicate_window: 3_600e9 });
  const both = (i: number) => {
    const all = header("Nats-Msg-Id", `order-${i}`);
    all.set("Nats-TTL", "1h");
    return all;
  };
  figures.cost("fill", await servers.costOf(() => client.publish(size, () => "S.x", { headers: both })));
}

async function singleDeletes({ servers, client, figures, size }: Run): Promise<void> {
  await client.createStream("S", { subjects: ["S"] });
  await client.publish(2 * size + 1, () => "S");
  const remove = (i: number) => client.api("STREAM.MSG.DELETE.S", { seq: 2 * i + 2, no_erase: true });
  figures.cost("delete every other message", await servers.costOf(() => repeat(size, remove, 16)));
}

/** The next leader has buffered the publishes and acks of the last seconds, and must find the undecided ones. */
async function stepDown({ servers, client, figures, size }: Run): Promise<void> {
  await client.createStream("S");
  await client.createConsumer("S", "worker", { max_ack_pending: -1 });
  const publish = () => client.connection.request("S.x", "", { timeout: TEST_TIMEOUT });
  const after = async (row: string, load: Promise<void>) => {
    await load;
    figures.cost(row, await servers.costOf(() => client.stepDown("S")));
  };
  await after("after publishes", repeat(size, publish, 1_000));
  await after("after acks", client.pull("S", "worker", size, (message) => message.respond()));
}

export const MESSAGE_WORKLOADS: readonly Workload[] = [
  { name: "overwrites", unit: "writes to 1,001 keys", size: 100_000, run: overwrite },
  { name: "replicated overwrites", unit: "writes to 1,001 keys", size: 100_000, nodes: 3, run: overwrite },
  { name: "work queue", unit: "messages", size: 100_000, run: workQueue },
  { name: "subject limit", unit: "messages", size: 100_000, run: subjectLimit },
  { name: "keys", unit: "keys", size: 100_000, run: keys },
  { name: "searches", unit: "messages", size: 100_000, run: searches },
  { name: "replicated keys", unit: "keys", size: 100_000, nodes: 3, run: replicatedKeys },
  { name: "ids", unit: "messages with ID and TTL", size: 100_000, run: messageIds },
  { name: "replicated ids", unit: "messages with ID and TTL", size: 100_000, nodes: 3, run: messageIds },
  { name: "step-down", unit: "messages", size: 10_000, nodes: 3, run: stepDown },
  { name: "deletes", unit: "deletes", size: 2_000, run: singleDeletes },
];
