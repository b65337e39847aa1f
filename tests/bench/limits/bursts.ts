/** Loads in which many clients act at once. Each throws if a client is refused or closed, and ends when all have their messages. */
import { Buffer } from "node:buffer";
import { generate, type Packet, parser } from "mqtt-packet";
import { sleep } from "../growth/usage.ts";
import type { Site } from "./site.ts";

const MESSAGES = 500, PAYLOAD = "x".repeat(100), TIMEOUT = { timeout: 60_000 };

export function range(length: number): number[] {
  return Array.from({ length }, (_, i) => i);
}

/** Connects one after the other, because handshakes have a limit of their own. */
async function connected<T>(site: Site, connect: (node: number, i: number) => Promise<T>): Promise<T[]> {
  const { nodes, megabytes, isSecure } = site.deployment;
  const clients = [];
  for (const i of range((isSecure ? 1 : 4) * megabytes)) clients.push(await connect(i % nodes, i));
  return clients;
}

async function api(site: Site, operation: string, request: object): Promise<void> {
  const reply = await site.nats.request(`$JS.API.${operation}`, JSON.stringify(request), TIMEOUT);
  if ("error" in reply.json<object>()) throw new Error(reply.string());
}

async function fillStream(site: Site): Promise<void> {
  await api(site, "STREAM.CREATE.S", { name: "S", subjects: ["S.*"], allow_direct: true });
  await Promise.all(range(MESSAGES).map((i) => site.nats.request(`S.${i}`, PAYLOAD, TIMEOUT)));
}

/** An MQTT 3.1.1 client that acknowledges what it receives. */
export class Device {
  readonly #socket: Deno.Conn;
  readonly #counts = new Map<Packet["cmd"], number>();
  readonly #parser = parser();
  readonly #output: Packet[] = [];

  constructor(socket: Deno.Conn | undefined) {
    if (socket === undefined) throw new Error("a connection is refused");
    this.#socket = socket;
    this.#parser.on("packet", ({ cmd, messageId = 0 }) => {
      this.#counts.set(cmd, (this.#counts.get(cmd) ?? 0) + 1);
      if (cmd === "publish") this.#output.push({ cmd: "puback", messageId });
    });
  }

  /** Sends the packets, and reads until `count` packets of this kind have arrived. */
  async exchange(packets: Packet[], kind: Packet["cmd"], count = 1): Promise<void> {
    this.#output.push(...packets);
    for (const into = new Uint8Array(16_384);;) {
      const bytes = Buffer.concat(this.#output.splice(0).map((packet) => generate(packet)));
      for (let sent = 0; sent < bytes.length;) sent += await this.#socket.write(bytes.subarray(sent));
      if ((this.#counts.get(kind) ?? 0) >= count) return;
      const length = await this.#socket.read(into);
      if (length === null) throw new Error(`a client is closed while it waits for ${kind}`);
      this.#parser.parse(Buffer.from(into.subarray(0, length)));
    }
  }
}

export const SUBSCRIBE: Packet = { cmd: "subscribe", messageId: 1, subscriptions: [{ topic: "state/#", qos: 1 }] };

export function connectOf(i: number): Packet {
  return { cmd: "connect", clientId: `device-${i}`, clean: false, keepalive: 0 };
}

/** Each device sends the packets after its CONNECT. None reads before all are connected. */
async function devices(site: Site, packets: Packet[], kind: Packet["cmd"], count = 1): Promise<void> {
  const all = await connected(site, async (node, i) => {
    const device = new Device(await site.dial("mqtt", node));
    await device.exchange([connectOf(i)], "connack", 0);
    return device;
  });
  await Promise.all(all.map((device) => device.exchange(packets, kind, count)));
}

async function publishStates(site: Site, retain: boolean): Promise<void> {
  const common = { cmd: "publish", payload: PAYLOAD, qos: 1, dup: false, retain } as const;
  const publishes = range(MESSAGES).map((i) => ({ ...common, topic: `state/${i}`, messageId: i + 1 }));
  await new Device(await site.dial("mqtt")).exchange([connectOf(-1), ...publishes], "puback", MESSAGES);
}

export const BURSTS: Readonly<Record<string, (site: Site) => Promise<unknown>>> = {
  async fanout(site) {
    const clients = await connected(site, (node) => site.client(node));
    const subscriptions = clients.map((client) => client.subscribe("all", { max: 4 * MESSAGES }));
    await Promise.all(clients.map((client) => client.request("$JS.API.INFO", "", TIMEOUT)));
    for (const _ of range(4 * MESSAGES)) site.nats.publish("all", PAYLOAD);
    await Promise.all(subscriptions.map(async (subscription) => {
      let count = 0;
      for await (const _ of subscription) count++;
      if (count < 4 * MESSAGES) throw new Error("a subscriber is closed");
    }));
  },
  async gets(site) {
    await fillStream(site);
    const clients = await connected(site, (node) => site.client(node));
    await Promise.all(clients.flatMap((client) =>
      range(100).map(async (i) => {
        const get = async () => (await client.request(`$JS.API.DIRECT.GET.S.S.${i}`, "", TIMEOUT)).headers;
        let headers = await get();
        // A leader cannot slow down the clients of other nodes, so those must repeat a refused get.
        while (site.deployment.nodes > 1 && headers?.code === 429) headers = await sleep(1_000).then(get);
        if (headers?.hasError) throw new Error(`a get is refused: ${headers.status}`);
      })
    ));
  },
  async workers(site) {
    await fillStream(site);
    const clients = await connected(site, (node) => site.client(node));
    await Promise.all(clients.map(async (client, i) => {
      const config = { durable_name: `c${i}`, ack_policy: "explicit", ack_wait: 3_600e9 };
      await api(site, `CONSUMER.CREATE.S.c${i}`, { stream_name: "S", config });
      const pulled = client.subscribe(`pulled.${i}`, { max: MESSAGES });
      client.publish(`$JS.API.CONSUMER.MSG.NEXT.S.c${i}`, `${MESSAGES}`, { reply: `pulled.${i}` });
      let count = 0;
      for await (const message of pulled) {
        if (!message.respond()) throw new Error(`a pull has ended: ${message.headers?.status}`);
        count++;
      }
      if (count < MESSAGES) throw new Error("a worker is closed");
    }));
  },
  async queues(site) {
    await devices(site, [SUBSCRIBE], "suback");
    site.disconnect();
    await publishStates(site, false);
    await devices(site, [], "publish", MESSAGES);
  },
  async retained(site) {
    await publishStates(site, true);
    await devices(site, [SUBSCRIBE], "publish", MESSAGES);
  },
};
