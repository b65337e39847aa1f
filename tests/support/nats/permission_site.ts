/** One server or three, with JetStream and MQTT, for tests of what permissions let through. */
import { jetstreamManager } from "@nats-io/jetstream";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { eventually, TEST_TIMEOUT } from "../deadline.ts";
import { connectDevice, type Device } from "../mqtt/mqtt_clients.ts";
import { freePorts } from "../ports.ts";
import type { Scenario } from "../scenario.ts";

export const PATIENT = { timeout: TEST_TIMEOUT };

export interface SiteNode {
  readonly url: string;
  /** Every user's password is `p`. Resolves once JetStream replies to `admin`. */
  nats(user: string): Promise<NatsConnection>;
  mqtt(user: string): Promise<Device>;
}

/** `settings` are each node's, and `mqtt` those of its `mqtt` block. */
export function startSite(fixture: Scenario, count: number, settings: string, mqtt = "", name = "n"): SiteNode[] {
  const routes = freePorts(count);
  return routes.map((route, i) => {
    const [port, mqttPort] = freePorts(2);
    const urls = routes.map((each) => `"nats://127.0.0.1:${each}"`);
    const text = [
      `server_name: ${name}${i}, listen: 127.0.0.1:${port}`,
      `jetstream { store_dir: ${name}${i}, domain: ${name} }`,
      `mqtt { listen: 127.0.0.1:${mqttPort}, ${mqtt} }`,
      count > 1 ? `cluster { name: ${name}, listen: 127.0.0.1:${route}, routes: [${urls}] }` : "",
      settings,
    ];
    Deno.writeTextFileSync(`${fixture.folder}/${name}${i}.conf`, text.join("\n"));
    fixture.launch(["-c", `${name}${i}.conf`]);
    const url = `nats://127.0.0.1:${port}`;
    const nats = async (user: string) => {
      const retries = { waitOnFirstConnect: true, maxReconnectAttempts: -1, reconnectTimeWait: 100 };
      const nc = await connect({ servers: url, user, pass: "p", ignoreClusterUpdates: true, ...retries });
      fixture.closeAtEnd(nc);
      if (user === "admin") await eventually(() => jetstreamManager(nc).catch(() => undefined), "JetStream");
      return nc;
    };
    const device = (username: string) =>
      connectDevice(fixture, `mqtt://127.0.0.1:${mqttPort}`, { username, password: "p" }).catch(() => undefined);
    return { url, nats, mqtt: (user) => eventually(() => device(user), "MQTT") };
  });
}

// deno-lint-ignore no-explicit-any
export type Reply = Record<string, any>;

/** Sends a JetStream request, and throws its error. */
export async function api(nc: NatsConnection, subject: string, request: object = {}): Promise<Reply> {
  const reply = (await nc.request(`$JS.API.${subject}`, JSON.stringify(request), PATIENT)).json<Reply>();
  if (reply["error"] !== undefined) throw new Error(`${subject}: ${reply["error"].description}`);
  return reply;
}

/** Collects the messages of a subscription as `subject payload`. */
export async function watch(nc: NatsConnection, subject: string): Promise<string[]> {
  const seen: string[] = [];
  nc.subscribe(subject, {
    callback: (error, message) => void (error ?? seen.push(`${message.subject} ${message.string()}`)),
  });
  await nc.flush();
  return seen;
}
