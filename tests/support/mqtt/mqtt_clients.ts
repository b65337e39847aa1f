/** The `mqtt` client on real sockets, and real Mosquitto processes. */
import mqtt, { type IClientOptions, type IPublishPacket, type MqttClient } from "mqtt";
import { deadline, eventually, TEST_TIMEOUT } from "../deadline.ts";
import { freePort } from "../ports.ts";
import type { Scenario } from "../scenario.ts";
import type { ServerProcess } from "../processes/server_process.ts";

export interface Device {
  readonly client: MqttClient;
  readonly sessionPresent: boolean;
  /** The messages that nobody has taken yet. */
  readonly inbox: IPublishPacket[];
  /** Takes messages, and returns `topic payload` of each. */
  take(count: number): Promise<string[]>;
}

/** Connects with MQTT 5 unless the options say otherwise, and never reconnects. */
export async function connectDevice(fixture: Scenario, url: string, options: IClientOptions = {}): Promise<Device> {
  const client = mqtt.connect(url, {
    protocolVersion: 5,
    reconnectPeriod: 0,
    connectTimeout: TEST_TIMEOUT,
    ...options,
  });
  fixture.finally(() => client.end(true));
  const inbox: IPublishPacket[] = [];
  let wake = () => {};
  client.on("message", (_topic, _payload, packet) => void (inbox.push(packet), wake()));
  const sessionPresent = await new Promise<boolean>((resolve, reject) => {
    client.on("connect", (connack) => resolve(connack.sessionPresent)).on("error", reject);
    client.on("close", () => reject(new Error("the connection has closed")));
  });
  const take = async (count: number) => {
    const problem = () => new Error(`not ${count} messages: ${inbox.map(({ topic }) => topic)}`);
    while (inbox.length < count) await deadline(new Promise<void>((resolve) => wake = resolve), problem);
    return inbox.splice(0, count).map(({ topic, payload }) => `${topic} ${payload}`);
  };
  return { client, sessionPresent, inbox, take };
}

export async function mqttUrlOf(server: ServerProcess): Promise<string> {
  const [, scheme, port] = await server.line(/Listening for MQTT clients on (\w+):.*:(\d+)$/);
  return `${scheme}://localhost:${port}`;
}

/** Starts Mosquitto without persistence, and returns its port. It stops with the scenario. */
export async function startMosquitto(fixture: Scenario, path: string, more = ""): Promise<number> {
  const [port, file] = [freePort(), `${fixture.folder}/mosquitto.conf`];
  Deno.writeTextFileSync(file, `listener ${port} 127.0.0.1\nallow_anonymous true\n${more}\n`);
  const process = fixture.launch(["-c", file], { command: [path] });
  await eventually(() => process.lines.find((line) => line.endsWith(" running")), "the start of Mosquitto");
  return port;
}
