/**
 * Runs random MQTT sessions against this server and Mosquitto, and compares what each client receives. A client has one
 * subscription at a time, because a broker may send either one copy or one per matching subscription.
 */
import assert from "node:assert/strict";
import type { IClientOptions, IClientPublishOptions, IClientSubscribeOptions } from "mqtt";
import { eventually } from "../support/deadline.ts";
import { connectDevice, type Device, startMosquitto } from "../support/mqtt/mqtt_clients.ts";
import { findProgram } from "../support/processes/programs.ts";
import { type Scenario, scenario } from "../support/scenario.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import { rounds } from "../support/series.ts";
import { serverInProcess } from "../support/server_in_process.ts";

const mosquitto = findProgram("mosquitto", { remedy: "install Debian's package mosquitto" });
const LEVELS = ["a", "b", "", "v1.2", "x y", "*", "é"];
const CLIENTS = 3;
const STEPS = 40;

/** One seed's history on one broker. The same seed draws the same steps, because no choice depends on a reply. */
class History {
  readonly events: string[] = [];
  readonly #random: SeededRandom;
  readonly #devices: (Device | undefined)[] = [];
  readonly #filters: (string | undefined)[] = [];
  readonly #wills: (string | undefined)[] = [];
  #witness!: Device;

  constructor(readonly fixture: Scenario, readonly url: string, readonly seed: number) {
    this.#random = new SeededRandom(seed);
  }

  async run(): Promise<string[]> {
    this.#witness = await connectDevice(this.fixture, this.url);
    await this.#witness.client.subscribeAsync(`${this.seed}/#`, { qos: 2 });
    for (let step = 0; step < STEPS; step++) {
      await this.#step(this.#random.below(CLIENTS), step);
      for (const [i, device] of [...this.#devices.entries(), [-1, this.#witness] as const]) {
        await this.#collect(i, device);
      }
    }
    for (const device of [...this.#devices, this.#witness]) await device?.client.endAsync();
    return this.events;
  }

  #topic(): string {
    const random = this.#random;
    return [this.seed, ...Array.from({ length: random.between(0, 2) }, () => random.pick(LEVELS))].join("/");
  }

  #step(i: number, step: number): Promise<unknown> {
    const device = this.#devices[i];
    const choice = this.#random.below(10);
    this.events.push(`step ${step}: client ${i}, ${device === undefined ? "connect" : `choice ${choice}`}`);
    if (device === undefined) return this.#connect(i, step);
    return choice < 5 ? this.#publish(device, step) : choice < 8 ? this.#subscribe(i, device) : this.#leave(i, device);
  }

  async #connect(i: number, step: number): Promise<void> {
    const random = this.#random;
    // A session keeps its version, because the brokers differ in which properties a queue keeps for an older client.
    const protocolVersion = (this.seed + i) % 3 === 0 ? 4 : 5;
    const [clean, qos, retain] = [random.chance(0.3), random.pick([0, 1, 2] as const), random.chance(0.3)];
    const will = random.chance(0.5) ? { topic: this.#topic(), payload: `will ${step}`, qos, retain } : undefined;
    const properties = { sessionExpiryInterval: random.pick([0, 600, 600]) };
    const options = { clientId: `${this.seed}-${i}`, protocolVersion, clean, properties, ...(will && { will }) };
    const device = this.#devices[i] = await connectDevice(this.fixture, this.url, options as IClientOptions);
    this.#wills[i] = will?.payload;
    this.events.push(`session present: ${device.sessionPresent}`);
  }

  async #publish({ client }: Device, step: number): Promise<void> {
    const random = this.#random;
    const properties = random.chance(0.5) ? {} : {
      ...{ userProperties: { n: [`${step}`, "again"] }, contentType: "text/plain", responseTopic: this.#topic() },
    };
    const options = { qos: random.pick([0, 1, 2] as const), retain: random.chance(0.4), properties };
    await client.publishAsync(this.#topic(), random.chance(0.15) ? "" : `${step}`, options as IClientPublishOptions);
    await client.unsubscribeAsync("nothing");
  }

  async #subscribe(i: number, { client }: Device): Promise<void> {
    const random = this.#random;
    const fresh = this.#topic().replace(/\/[^/]*/g, (level) => random.chance(0.5) ? "/+" : level) +
      random.pick(["", "/#", "/#"]);
    const earlier = this.#filters[i];
    const filter = this.#filters[i] = random.chance(0.3) ? earlier ?? fresh : fresh;
    if (earlier !== undefined && earlier !== filter) await client.unsubscribeAsync(earlier);
    const options = {
      ...{ qos: random.pick([0, 1, 2] as const), rh: random.below(3) },
      // Mosquitto keeps these two when a subscription is replaced, against MQTT-3.8.4-3, so they follow from the filter.
      ...{ nl: filter.length % 4 === 0, rap: filter.length % 3 === 0 },
      properties: random.chance(0.5) ? {} : { subscriptionIdentifier: random.between(1, 1_000) },
    };
    const granted = await client.subscribeAsync(
      { [filter]: options as IClientSubscribeOptions, resubscribe: true } as never,
    );
    this.events.push(`subscribed to ${filter} with ${JSON.stringify(options)}: ${granted.map(({ qos }) => qos)}`);
  }

  async #leave(i: number, { client }: Device): Promise<void> {
    const will = this.#wills[i];
    const isAbrupt = this.#random.chance(0.5) && will !== undefined;
    this.#devices[i] = undefined;
    await client.endAsync(isAbrupt);
    if (isAbrupt) await eventually(() => this.#witness.inbox.find(({ payload }) => `${payload}` === will), "the will");
  }

  /** Waits until the device's exchanges are complete. Only the order within a topic is specified. */
  async #collect(i: number, device: Device | undefined): Promise<void> {
    if (device === undefined) return;
    for (let quiet = 0, count = -1; quiet < 3; count = device.inbox.length) {
      await device.client.unsubscribeAsync("nothing");
      quiet = count === device.inbox.length ? quiet + 1 : 0;
    }
    const key = ({ topic, qos }: Device["inbox"][number]) => `${topic} ${qos}`;
    for (const packet of device.inbox.splice(0).sort((a, b) => key(a).localeCompare(key(b)))) {
      const { topic, payload, qos, retain, properties = {} } = packet;
      const shown = JSON.stringify(Object.entries(properties).sort(([a], [b]) => a.localeCompare(b)));
      this.events.push(`${i} gets ${topic} "${payload}" qos ${qos} retain ${retain} ${shown}`);
    }
  }
}

scenario("random sessions agree with Mosquitto's", async (fixture) => {
  const { server } = await serverInProcess(fixture, 'mqtt { listen: "127.0.0.1:-1" }');
  const urls = [
    server.mqttUrl,
    `mqtt://127.0.0.1:${await startMosquitto(fixture, mosquitto!, "set_tcp_nodelay true")}`,
  ];
  for (let seed = 1; seed <= rounds(3, 100); seed++) {
    const [ours, theirs] = await Promise.all(urls.map((url) => new History(fixture, url, seed).run()));
    assert.deepEqual(ours, theirs, `seed ${seed}`);
  }
}, { ignore: mosquitto === undefined });
