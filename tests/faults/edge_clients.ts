/**
 * Unmodified client libraries with their default timeouts and retries. Each publishes numbers to its own durable
 * subscription. Nothing here connects or subscribes a second time.
 */
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import mqtt from "mqtt";
import stan from "node-nats-streaming";
import { once } from "node:events";
import type { Scenario } from "../support/scenario.ts";
import { launchScript } from "./edge_site.ts";

/** Between two publishes, in milliseconds. */
const INTERVAL = 250;
/** Between two reads of a device's log, in milliseconds. */
const LOG_INTERVAL = 25;

/** What has become of one client's messages. */
export class Traffic {
  sent = 0;
  readonly acked = new Set<number>();
  readonly received = new Set<number>();
  /** Why the library has given up. */
  failure: string | undefined;
  /** The number of an MQTT client's CONNACKs. */
  accepted = 0;
  #closedAt: number | undefined;
  #endedPauses = 0;

  constructor(readonly name: string, readonly host: string) {}

  /** The milliseconds that an MQTT client has spent between a close and its next connection. It chooses these. */
  get ownDelay(): number {
    return this.#endedPauses + (this.#closedAt === undefined ? 0 : performance.now() - this.#closedAt);
  }

  closed(): void {
    this.#closedAt ??= performance.now();
  }

  dialed(): void {
    this.#endedPauses = this.ownDelay;
    this.#closedAt = undefined;
  }

  /** Whether a message after `number` was acknowledged and received. */
  hasPassed(number: number): boolean {
    return this.acked.values().some((each) => each > number && this.received.has(each));
  }
}

type Start = (fixture: Scenario, address: string, traffic: Traffic) => Promise<void>;

function repeat(fixture: Scenario, interval: number, task: () => void): void {
  const timer = setInterval(task, interval);
  fixture.finally(() => clearInterval(timer));
}

/** A publish that fails is not repeated. */
function keepPublishing(
  fixture: Scenario,
  traffic: Traffic,
  publish: (text: string) => Promise<unknown>,
  window = Infinity,
): void {
  repeat(fixture, INTERVAL, () => {
    if (traffic.sent - traffic.acked.size >= window) return;
    const number = ++traffic.sent;
    publish(`${number}`).then(() => traffic.acked.add(number), () => {});
  });
}

const mqttJs: Start = async (fixture, address, traffic) => {
  const { name } = traffic;
  const will = { topic: `wills/${name}`, payload: "gone", qos: 1 } as const;
  const client = await mqtt.connectAsync(`mqtt://${address}`, { clientId: name, clean: false, will });
  fixture.finally(() => client.end(true));
  client.on("error", (error) => error instanceof mqtt.ErrorWithReasonCode && (traffic.failure = error.message));
  client.on("close", () => traffic.closed());
  client.on("reconnect", () => traffic.dialed());
  client.on("packetreceive", ({ cmd }) => cmd === "connack" && traffic.accepted++);
  client.on("message", (_topic, payload) => traffic.received.add(Number(payload)));
  await client.subscribeAsync(name, { qos: 1 });
  // After a reconnect the library repeats one message per round trip, so it would never catch up without a window.
  keepPublishing(fixture, traffic, (text) => client.publishAsync(name, text, { qos: 1 }), 4);
};

const paho: Start = async (fixture, address, traffic) => {
  const device = launchScript(fixture, "paho_device.py", [address, traffic.name, INTERVAL]);
  await device.line(/^sent/);
  let read = 0;
  repeat(fixture, LOG_INTERVAL, () => {
    for (const line of device.lines.slice(read, read = device.lines.length)) {
      const [event, number] = line.split(" ");
      if (event === "sent") traffic.sent = Number(number);
      else if (event === "acked" || event === "received") traffic[event].add(Number(number));
      else if (event === "closed" || event === "dialed") traffic[event]();
      else if (event === "accepted") traffic.accepted++;
      else if (event === "refused" || event === "Traceback") traffic.failure = line;
    }
  });
};

const natsJs: Start = async (fixture, address, traffic) => {
  const { name } = traffic;
  const connection = await connect({ servers: address });
  fixture.closeAtEnd(connection);
  void connection.closed().then((error) => traffic.failure = `closed: ${error}`);
  const [js, manager] = [jetstream(connection), await jetstreamManager(connection)];
  await manager.streams.add({ name, subjects: [name] });
  await manager.consumers.add(name, { durable_name: "worker", ack_policy: "explicit" });
  const messages = await (await js.consumers.get(name, "worker")).consume({
    callback: (message) => {
      traffic.received.add(Number(message.string()));
      message.ack();
    },
  });
  void messages.closed().then((error) => traffic.failure = `consume() has ended: ${error}`);
  keepPublishing(fixture, traffic, (text) => js.publish(name, text));
};

const stanJs: Start = async (fixture, address, traffic) => {
  const { name } = traffic;
  const client = stan.connect("test-cluster", name, { url: `nats://${address}:4222` });
  await once(client, "connect");
  fixture.finally(() => client.close());
  for (const event of ["error", "connection_lost"]) client.on(event, (error) => traffic.failure = `${event}: ${error}`);
  const subscription = client.subscribe(name, client.subscriptionOptions().setDurableName("worker"));
  subscription.on("message", (message: stan.Message) => traffic.received.add(Number(message.getData())));
  subscription.on("timeout", (error) => subscription.emit("error", error));
  await once(subscription, "ready");
  keepPublishing(
    fixture,
    traffic,
    (text) =>
      new Promise((resolve, reject) => client.publish(name, text, (error, id) => error ? reject(error) : resolve(id))),
  );
};

export const LIBRARIES: Readonly<Record<string, Start>> = { mqttjs: mqttJs, paho, natsjs: natsJs, stan: stanJs };
