/**
 * All bursts at once, in several accounts, beside a full bucket. The bursts may be slowed down, refused or closed. The run
 * fails if the leader changes, if a burst is never served, or if a small work queue refuses or loses an order.
 */
import { headers, type Msg, type NatsConnection } from "@nats-io/transport-node";
import { sleep } from "../growth/usage.ts";
import { connectOf, Device, range, SUBSCRIBE } from "./bursts.ts";
import type { Site } from "./site.ts";

const DURATION = 30_000, TIMEOUT = { timeout: 30_000 };
const LARGE = new Uint8Array(900_000), CHUNK = LARGE.subarray(0, 128 * 1024), SMALL = LARGE.subarray(0, 10_000);
const BOUNDED = { max_bytes: 20e6 };

/** Each call is one step of one client, and throws unless the server has served it. */
type Step = () => Promise<unknown>;

function accepted(reply: Msg): Msg {
  if (reply.headers?.hasError || reply.string().includes('"error":')) {
    throw new Error(reply.headers?.status || reply.string());
  }
  return reply;
}

async function api(nats: NatsConnection, operation: string, request: object): Promise<void> {
  accepted(await nats.request(`$JS.API.${operation}`, JSON.stringify(request), TIMEOUT));
}

function createStream(nats: NatsConnection, name: string, config: object): Promise<void> {
  return api(nats, `STREAM.CREATE.${name}`, { name, subjects: [`${name}.>`], ...config });
}

function clients<T>(site: Site, count: number, connect: (node: number, i: number) => Promise<T>): Promise<T[]> {
  return Array.fromAsync(range(count), (i) => connect(i % site.deployment.nodes, i));
}

/** Publishes a few messages to subscribers that keep reading. */
async function fanOut(readers: NatsConnection[], writer: NatsConnection, payload: Uint8Array): Promise<Step[]> {
  const subject = `all.${payload.length}`;
  for (const reader of readers) reader.subscribe(subject, { callback() {} });
  await Promise.all(readers.map((reader) => reader.flush()));
  return [() => {
    for (const _ of range(8)) writer.publish(subject, payload);
    return writer.flush();
  }];
}

/** Each prepares its clients, and returns their steps. */
const BURSTS: Readonly<Record<string, (site: Site) => Promise<Step[]>>> = {
  async "large publishes and their mirrors"(site) {
    const [owner, cameras] = [await site.client(0, "b"), await clients(site, 10, (node) => site.client(node, "b"))];
    await createStream(owner, "pictures", BOUNDED);
    for (const i of range(3)) {
      await createStream(owner, `mirror${i}`, { ...BOUNDED, subjects: [], mirror: { name: "pictures" } });
    }
    return cameras.map((camera) => () => camera.request("pictures.new", LARGE, TIMEOUT).then(accepted));
  },
  async "object gets"(site) {
    const [owner, readers] = [await site.client(0, "b"), await clients(site, 6, (node) => site.client(node, "b"))];
    await createStream(owner, "object", { allow_direct: true });
    for (const _ of range(64)) accepted(await owner.request("object.chunk", CHUNK, TIMEOUT));
    return readers.map((reader) => async () => {
      const many = { strategy: "count", maxMessages: 64, maxWait: TIMEOUT.timeout } as const;
      let count = 0;
      for await (
        const { data } of await reader.requestMany("$JS.API.DIRECT.GET.object", '{"seq":1,"batch":64}', many)
      ) {
        if (data.length === 0) break;
        count++;
      }
      if (count < 64) throw new Error("an object is incomplete");
    });
  },
  async batches(site) {
    const [owner, writers] = [await site.client(0, "c"), await clients(site, 4, (node) => site.client(node, "c"))];
    await createStream(owner, "batches", { ...BOUNDED, allow_atomic: true });
    return writers.map((writer) => () => {
      const id = crypto.randomUUID();
      const headersOf = (sequence: number, commits = false) => {
        const all = headers();
        all.set("Nats-Batch-Id", id);
        all.set("Nats-Batch-Sequence", `${sequence}`);
        if (commits) all.set("Nats-Batch-Commit", "1");
        return all;
      };
      for (const i of range(3)) writer.publish("batches.part", CHUNK, { headers: headersOf(i + 1) });
      return writer.request("batches.part", CHUNK, { ...TIMEOUT, headers: headersOf(4, true) }).then(accepted);
    });
  },
  async "fan-out"(site) {
    return fanOut(await clients(site, 16, (node) => site.client(node, "c")), await site.client(0, "c"), SMALL);
  },
  async WebSocket(site) {
    return fanOut(await clients(site, 4, (node) => site.webSocketClient(node)), await site.webSocketClient(0), CHUNK);
  },
  async "slow readers"(site) {
    for (const socket of await clients(site, 6, (node) => site.dial("nats", node))) {
      await socket?.write(new TextEncoder().encode('CONNECT {"verbose":false}\r\nSUB slow 1\r\n'));
    }
    const writer = await site.client(0);
    return [() => {
      writer.publish("slow", crypto.randomUUID().padEnd(CHUNK.length));
      return writer.flush();
    }];
  },
  async MQTT(site) {
    const [sensor, ...devices] = await clients(site, 11, async (node, i) => {
      const device = new Device(await site.dial("mqtt", node));
      await device.exchange([connectOf(i), ...i === 0 ? [] : [SUBSCRIBE]], i === 0 ? "connack" : "suback");
      return device;
    });
    for (const device of devices) device.exchange([], "publish", Infinity).catch(() => {});
    const common = { cmd: "publish", topic: "state/a", payload: "x".repeat(2_000), qos: 1, dup: false } as const;
    const publishes = range(50).map((i) => ({ ...common, retain: false, messageId: i + 1 }));
    let sent = 0;
    return [async () => await sensor?.exchange(publishes, "puback", sent += publishes.length)];
  },
};

async function fillBucket({ nats }: Site): Promise<void> {
  await createStream(nats, "bucket", { max_msgs_per_subject: 1 });
  for (let keys = 0, isFull = false; !isFull;) {
    const put = () => nats.request(`bucket.${keys++}.`.padEnd(900, "k"), "1", TIMEOUT);
    isFull = (await Promise.all(range(200).map(put))).some((reply) => reply.string().includes("insufficient memory"));
  }
}

export async function allBursts(site: Site): Promise<string> {
  await site.start();
  site.stage = "filling the bucket";
  const { nats } = site;
  await createStream(nats, "orders", { retention: "workqueue" });
  const config = { durable_name: "worker", ack_policy: "explicit", ack_wait: 600e9 };
  await api(nats, "CONSUMER.CREATE.orders.worker", { stream_name: "orders", config });
  await fillBucket(site);
  site.stage = "connecting";
  const bursts = await Array.fromAsync(Object.entries(BURSTS), async ([name, prepare]) => {
    return { name, steps: await prepare(site), served: 0, refused: 0, why: "" };
  });
  site.stage = "serving all bursts";
  const [term, end] = [await site.metric("nss_raft_term"), Date.now() + DURATION];
  const running = bursts.flatMap((burst) =>
    burst.steps.map(async (step) => {
      while (Date.now() < end) {
        await step().then(() => burst.served++, (error) => (burst.refused++, burst.why = error.message, sleep(500)));
      }
    })
  );
  let [orders, slowest] = [0, 0];
  for (; Date.now() < end; orders++, await sleep(100)) {
    const begun = Date.now();
    accepted(await nats.request("orders.new", "one book", TIMEOUT));
    const order = accepted(await nats.request("$JS.API.CONSUMER.MSG.NEXT.orders.worker", "1", TIMEOUT));
    await nats.request(order.reply ?? "", "+ACK", TIMEOUT);
    slowest = Math.max(slowest, Date.now() - begun);
  }
  await Promise.race([Promise.all(running), sleep(TIMEOUT.timeout)]);
  if (await site.metric("nss_raft_term") !== term) throw new Error("the leader has changed");
  const starved = bursts.find(({ served }) => served === 0);
  if (starved !== undefined) throw new Error(`${starved.name} was never served: ${starved.why}`);
  const counts = bursts.map(({ name, served, refused }) => `${name} ${served} of ${served + refused}`).join(", ");
  return `${orders} orders, the slowest in ${slowest} ms; ${counts} (peak ${site.peak | 0} MB)`;
}
