/** MQTT devices that each send single QoS 0 packets, at a steady pace, to one subscriber. */
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { generate, type Packet } from "mqtt-packet";
import { startMosquitto } from "../../support/mqtt/mqtt_clients.ts";
import { eventually } from "../../support/deadline.ts";
import { freePort } from "../../support/ports.ts";
import type { Scenario } from "../../support/scenario.ts";
import type { Product } from "../growth/deployment.ts";
import { cpuTime, sleep } from "../growth/usage.ts";
import type { Figures } from "./streams.ts";

const DEVICES = 500, PER_SECOND = 5_000;
const WARM_UP_SECONDS = 15, MEASURED_SECONDS = 10;

/** All packets have one length, so the subscriber counts bytes. */
function packetOf(device: number): Uint8Array {
  const topic = `meter/${String(device).padStart(3, "0")}`;
  return generate({ cmd: "publish", topic, payload: "x".repeat(100), qos: 0, dup: false, retain: false });
}

async function exchange(socket: Socket, packet: Packet): Promise<Socket> {
  socket.write(generate(packet));
  await once(socket, "data");
  return socket;
}

function logIn(fixture: Scenario, port: number, clientId: string): Promise<Socket> {
  const socket = connect({ host: "127.0.0.1", port, noDelay: true }).on("error", () => {});
  fixture.finally(() => void socket.destroy());
  return exchange(socket, { cmd: "connect", clientId, clean: true, keepalive: 0 });
}

async function start(fixture: Scenario, { isOwn, command }: Product): Promise<number> {
  if (!isOwn) return await startMosquitto(fixture, command.join(), "max_queued_messages 0");
  const port = freePort();
  const config = `listen: "127.0.0.1:-1", jetstream { store_dir: data }, mqtt { listen: "127.0.0.1:${port}" }`;
  Deno.writeTextFileSync(`${fixture.folder}/server.conf`, config);
  fixture.launch(["-c", "server.conf"], { command });
  return port;
}

export async function fleet(fixture: Scenario, product: Product): Promise<Figures> {
  const port = await start(fixture, product);
  const subscriber = await eventually(() => logIn(fixture, port, "collector").catch(() => undefined), "a connection");
  await exchange(subscriber, { cmd: "subscribe", messageId: 1, subscriptions: [{ topic: "meter/#", qos: 0 }] });
  let received = 0;
  subscriber.on("data", (bytes: Uint8Array) => received += bytes.length);
  const senders: (() => void)[] = [];
  for (let i = 0; i < DEVICES; i++) {
    const [socket, packet] = [await logIn(fixture, port, `meter${i}`), packetOf(i)];
    senders.push(() => socket.write(packet));
  }
  const begun = performance.now();
  let sent = 0;
  const timer = setInterval(() => {
    // A client that falls behind sends at most one packet per device, and shows that in its rate.
    const due = Math.min(sent + DEVICES, (performance.now() - begun) * PER_SECOND / 1_000);
    while (sent < due) senders[sent++ % DEVICES]?.();
  }, 1);
  fixture.finally(() => clearInterval(timer));
  const cpu = () => fixture.servers.reduce((sum, { pid }) => sum + cpuTime(pid), 0);
  await sleep(WARM_UP_SECONDS * 1_000);
  const [cpuBefore, receivedBefore] = [cpu(), received];
  await sleep(MEASURED_SECONDS * 1_000);
  const count = (received - receivedBefore) / packetOf(0).length;
  return { "CPU µs each": 1_000 * (cpu() - cpuBefore) / count, "per second": count / MEASURED_SECONDS };
}
