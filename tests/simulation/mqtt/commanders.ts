/** NATS clients whose commands must reach the devices with QoS 1. */
import type { Connection } from "../../../src/ports/network.ts";
import { NatsWire } from "../../support/nats/nats_wire.ts";
import type { SiteSimulation } from "./site_simulation.ts";

const REPLY_TIMEOUT_MS = 2_000;

/** Creates the stream that takes commands on `in.fed`, and the consumer that feeds them to the topic `p/fed`. */
export async function createFeed(nats: NatsWire): Promise<void> {
  const transform = { src: "in.fed", dest: "p.fed" };
  await nats.api("STREAM.CREATE.FEED", { name: "FEED", subjects: ["in.fed"], subject_transform: transform });
  const config = {
    durable_name: "mqtt",
    deliver_subject: "$MQTT.feed",
    ack_policy: "explicit",
    ack_wait: 3e9,
    max_ack_pending: 1,
  };
  await nats.api("CONSUMER.CREATE.FEED.mqtt", { stream_name: "FEED", config });
}

/** Requests the numbers from 1 on, which arrive on `p/<id>`. It repeats each, on any node, until it succeeds. */
export class Commander {
  readonly acknowledged: number[] = [];
  /** It gives no number up. */
  readonly refused = new Set<number>();
  isBusy = false;
  /** Ends the pause between two commands. */
  wake = () => {};
  #attempts = 0;

  constructor(readonly sim: SiteSimulation, readonly id: string, readonly subject: string) {}

  async run(): Promise<void> {
    const { sim } = this;
    for (let number = 1; sim.injectsFaults; number++, await this.#pause()) {
      this.isBusy = true;
      while (!await this.#request(number)) await sim.sleep(200);
      this.isBusy = false;
      sim.note(`${this.id} ${number}: acknowledged`);
      this.acknowledged.push(number);
    }
  }

  #pause(): Promise<void> {
    const woken = new Promise<void>((resolve) => this.wake = resolve);
    return Promise.race([woken, this.sim.sleep(this.sim.random.pick([5, 400, 2_000]))]);
  }

  async #request(number: number): Promise<boolean> {
    const { sim } = this;
    const connection = await sim.random.pick(sim.nodes).dial(4222, this.id).catch(() => undefined);
    if (connection === undefined) return false;
    const read = (buffer: Uint8Array) => connection.read(buffer).catch(() => 0);
    const nats = new NatsWire({ read, write: (bytes: Uint8Array) => connection.write(bytes) } as Connection);
    // A subject with `+` has no topic, so the devices do not get the reply.
    const reply = `_INBOX.${this.id}+${++this.#attempts}`;
    const asked = nats.subscribe(reply)
      .then(() => nats.publish(this.subject, String(number), { reply }))
      .then(() => nats.next(reply))
      .catch(() => undefined);
    const response = await Promise.race([asked, sim.sleep(REPLY_TIMEOUT_MS)]);
    void connection.close();
    return typeof response === "object" && response.payload !== "" && !("error" in JSON.parse(response.payload));
  }
}
