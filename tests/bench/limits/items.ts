/** The things that take memory, and how a client adds more of each. */
import { Buffer } from "node:buffer";
import { headers, type MsgHdrs } from "@nats-io/transport-node";
import { generate, type Packet } from "mqtt-packet";
import { ConnectRequest, PubAck, PubMsg } from "../../../src/protocol/messages/client_messages.ts";
import { repeat } from "../growth/client.ts";
import { close, type Site } from "./site.ts";
import { sleep } from "../growth/usage.ts";

export interface Item {
  readonly name: string;
  /** How many {@link add} adds. */
  readonly step: number;
  /** Whether it survives a restart. */
  readonly isStored: boolean;
  prepare?(site: Site): Promise<unknown>;
  /** Adds the things from this number on. Returns `false` once one is refused. */
  add(site: Site, from: number): Promise<boolean>;
  /** Makes room again. */
  free(site: Site): Promise<unknown>;
}

const TIMEOUT = { timeout: 120_000 };
const stanClients = new WeakMap<object, Promise<string>>();
const encoder = new TextEncoder();

/** Returns `false` if the request is refused for memory, and throws for any other error. */
async function accepts(site: Site, subject: string, body: object | string, more: object = {}): Promise<boolean> {
  const payload = typeof body === "string" ? body : JSON.stringify(body);
  const reply = await site.nats.request(subject, payload, { ...TIMEOUT, ...more });
  const { error } = reply.json<{ error?: { description: string } }>();
  // A busy machine can cost a cluster its leader.
  if (/temporarily unavailable/.test(error?.description ?? "")) {
    return sleep(500).then(() => accepts(site, subject, body, more));
  }
  if (error !== undefined && !/insufficient memory/.test(error.description)) throw new Error(error.description);
  return error === undefined;
}

function api(site: Site, operation: string, request: object = {}): Promise<boolean> {
  return accepts(site, `$JS.API.${operation}`, request);
}

function createStream(site: Site, name: string, config: object = {}): Promise<boolean> {
  return api(site, `STREAM.CREATE.${name}`, { name, subjects: [`${name}.>`], ...config });
}

export async function deleteChannel({ nats }: Site, channel: string): Promise<boolean> {
  const request = JSON.stringify({ channel, offline: true });
  return !("error" in (await nats.request("_STAN.admin.test-cluster.channel.rm", request, TIMEOUT)).json<object>());
}

/** 30 bytes. */
export function keyOf(i: number): string {
  return `keys.plant.device.${String(i).padStart(7, "0")}.temp`;
}

function headersOf(fields: Record<string, string>): MsgHdrs {
  const all = headers();
  for (const [name, value] of Object.entries(fields)) all.set(name, value);
  return all;
}

function published(
  name: string,
  step: number,
  config: object,
  messageOf: (i: number) => [subject: string, headers?: Record<string, string>],
): Item {
  return {
    ...{ name, step, isStored: true },
    prepare: (site) => createStream(site, name, config),
    add(site, from) {
      for (let i = from;; i++) {
        const [subject, fields] = messageOf(i);
        const more = fields === undefined ? {} : { headers: headersOf(fields) };
        if (i === from + step - 1) return accepts(site, subject, "1", more);
        site.nats.publish(subject, "1", more);
      }
    },
    // A purge keeps the message ids until their window ends.
    free: async (site) =>
      name === "ids"
        ? await api(site, `STREAM.DELETE.${name}`) && createStream(site, name, config)
        : api(site, `STREAM.PURGE.${name}`),
  };
}

/** Returns whether all of `count` attempts succeed. */
async function all(from: number, count: number, attempt: (i: number) => Promise<boolean>): Promise<boolean> {
  let isAccepted = true;
  await repeat(count, async (i) => void (await attempt(from + i) || (isAccepted = false)), 10);
  return isAccepted;
}

/** Sends the bytes, and returns the replies once `isWhole` accepts them. They are empty if the connection has closed. */
async function exchange(socket: Deno.Conn | undefined, bytes: Uint8Array, isWhole: (reply: Buffer) => boolean) {
  let reply = Buffer.alloc(0);
  try {
    for (let sent = 0; socket !== undefined && sent < bytes.length;) sent += await socket.write(bytes.subarray(sent));
    for (const into = new Uint8Array(4_096); socket !== undefined;) {
      const count = await socket.read(into);
      if (count === null) break;
      if (isWhole(reply = Buffer.concat([reply, into.subarray(0, count)]))) return reply;
    }
  } catch {
    // The server has closed the connection.
  }
  return Buffer.alloc(0);
}

async function natsAccepts(site: Site, lines: string): Promise<boolean> {
  const text = encoder.encode(`CONNECT {"verbose":false}\r\n${lines}PING\r\n`);
  const reply = await exchange(await site.dial("nats"), text, (reply) => /PONG|-ERR/.test(reply.toString()));
  return /PONG/.test(reply.toString()) && !/-ERR/.test(reply.toString());
}

/** Connects an MQTT 3.1.1 client with one subscription. */
async function mqttAccepts(site: Site, clientId: string, isPersistent: boolean): Promise<boolean> {
  const socket = await site.dial("mqtt");
  const send = (packet: Packet, length: number) => exchange(socket, generate(packet), (all) => all.length >= length);
  const subscriptions = [{ topic: `devices/${clientId}/commands`, qos: 1 as const }];
  const isAccepted = (await send({ cmd: "connect", clientId, clean: !isPersistent, keepalive: 0 }, 4))[3] === 0 &&
    (await send({ cmd: "subscribe", messageId: 1, subscriptions }, 5))[4] === 1;
  if (isPersistent && socket !== undefined) close(socket);
  return isAccepted;
}

function connected(name: string, step: number, add: Item["add"]): Item {
  return { name, step, isStored: false, add, free: async (site) => site.disconnect() };
}

/** Publishes to a STAN channel, as a client that replies to heartbeats. */
async function stanAccepts({ nats }: Site, channel: string): Promise<boolean> {
  const ask = async (subject: string, request: Uint8Array) => (await nats.request(subject, request, TIMEOUT)).data;
  const register = async (clientId: string) => {
    nats.subscribe(clientId, { callback: (_, heartbeat) => void heartbeat.respond() });
    await ask("_STAN.discover.test-cluster", ConnectRequest.encode({ clientId, heartbeatInbox: clientId })).catch(
      (error) => {
        stanClients.delete(nats);
        throw error;
      },
    );
    return clientId;
  };
  if (!stanClients.has(nats)) stanClients.set(nats, register(crypto.randomUUID()));
  const message = { clientId: await stanClients.get(nats)!, guid: crypto.randomUUID(), subject: channel };
  const request = PubMsg.encode({ ...message, data: new Uint8Array(1_000) });
  const { error } = PubAck.decode(await ask(`_STAN.pub.test-cluster.${channel}`, request));
  if (error !== "" && !/insufficient memory/.test(error)) throw new Error(error);
  return error === "";
}

const PENDING_STEP = 2_000, PENDING_MESSAGES = 20_000;

export const ITEMS: readonly Item[] = [
  published("keys", 2_000, { max_msgs_per_subject: 1 }, (i) => [keyOf(i)]),
  published("messages", 10_000, {}, () => ["messages.a"]),
  published("ids", 2_000, { max_msgs_per_subject: 1, duplicate_window: 3_600e9 }, (i) => [
    "ids.a",
    { "Nats-Msg-Id": String(i).padStart(22, "0") },
  ]),
  published("schedules", 1_000, { allow_msg_schedules: true }, (i) => [
    `schedules.plan.${String(i).padStart(15, "0")}`,
    { "Nats-Schedule": "@at 2099-01-01T00:00:00Z", "Nats-Schedule-Target": "schedules.due" },
  ]),
  {
    ...{ name: "streams", step: 20, isStored: true },
    add: (site, from) =>
      all(from, 20, async (i) => await createStream(site, `S${i}`) && await accepts(site, `S${i}.a`, "1")),
    free: (site) => all(0, 60, (i) => api(site, `STREAM.DELETE.S${i}`).catch(() => true)),
  },
  {
    ...{ name: "channels", step: 20, isStored: true },
    add: (site, from) => all(from, 20, (i) => stanAccepts(site, `channel.${i}`)),
    free: (site) => all(0, 60, (i) => deleteChannel(site, `channel.${i}`)),
  },
  {
    ...{ name: "consumers", step: 50, isStored: true },
    prepare: (site) => createStream(site, "consumers", { max_consumers: 1_000_000 }),
    add: (site, from) =>
      all(from, 50, (i) => {
        const config = { durable_name: `c${i}`, ack_policy: "explicit", filter_subject: `consumers.${i}` };
        return api(site, `CONSUMER.CREATE.consumers.c${i}`, { stream_name: "consumers", config });
      }),
    free: (site) => all(0, 150, (i) => api(site, `CONSUMER.DELETE.consumers.c${i}`).catch(() => true)),
  },
  {
    ...{ name: "pending", step: PENDING_STEP, isStored: true },
    async prepare(site) {
      await createStream(site, "pending");
      for (let i = 1; i <= PENDING_MESSAGES; i++) {
        if (i % 1_000 === 0) await accepts(site, "pending.a", "1");
        else site.nats.publish("pending.a", "1");
      }
    },
    async add(site, from) {
      const name = `c${Math.floor(from / PENDING_MESSAGES)}`;
      const config = { durable_name: name, ack_policy: "explicit", max_ack_pending: -1, ack_wait: 3_600e9 };
      if (!await api(site, `CONSUMER.CREATE.pending.${name}`, { stream_name: "pending", config })) return false;
      const replies = site.nats.subscribe(`pulled.${from}`);
      const pull = JSON.stringify({ batch: PENDING_STEP, expires: 10e9 });
      site.nats.publish(`$JS.API.CONSUMER.MSG.NEXT.pending.${name}`, pull, { reply: `pulled.${from}` });
      let count = 0;
      for await (const { headers } of replies) if (headers?.hasError || ++count === PENDING_STEP) break;
      return count === PENDING_STEP;
    },
    free: (site) => api(site, "CONSUMER.DELETE.pending.c0"),
  },
  {
    ...{ name: "sessions", step: 100, isStored: true },
    add: (site, from) => all(from, 100, (i) => mqttAccepts(site, `session-${i}`, true)),
    free: (site) => api(site, "STREAM.DELETE.$MQTT_broker"),
  },
  connected("subscriptions", 1_000, (site, from) => {
    const lines = Array.from({ length: 1_000 }, (_, i) => `SUB devices.${from + i}.state ${i}\r\n`);
    return natsAccepts(site, lines.join(""));
  }),
  connected("connections", 20, (site, from) => all(from, 20, () => natsAccepts(site, ""))),
  connected("mqtt", 20, (site, from) => all(from, 20, (i) => mqttAccepts(site, `device-${i}`, false))),
];
