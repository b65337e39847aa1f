/** Fills the disks until the server refuses, frees the space as a client would, and waits until publishing resumes. */
import { Buffer } from "node:buffer";
import { PERSISTENT } from "../../support/mqtt/mqtt_wire.ts";
import { Violation } from "../simulation.ts";
import { succeeded } from "./client.ts";
import type { EdgeSimulation } from "./edge_simulation.ts";

/** Leaves room for the headers within `max_payload`. */
const HEADROOM = 200;
const QUEUE = "sleeper";

export class Filling {
  readonly #payload: Uint8Array;
  /** The bytes that were offered in this episode, and the messages that were acknowledged or got no reply. */
  #offered = 0;
  #acknowledged = 0;
  #unknown = 0;
  #isRefused = false;
  #batches = 0;

  constructor(readonly sim: EdgeSimulation) {
    this.#payload = Buffer.alloc(sim.maxPayload - HEADROOM, "x");
  }

  async run(): Promise<void> {
    const { sim, sim: { random } } = this;
    for (let episodes = random.pick([1, 1, 2]); episodes > 0; episodes--) {
      await sim.sleep(random.below(3_000));
      [this.#offered, this.#acknowledged, this.#unknown, this.#isRefused] = [0, 0, 0, false];
      const remedy = random.pick(["purge", "purge of a subject", "deletion", "acks", "MQTT subscriber"]);
      const logs = sim.nodes.map(({ log }) => [log, log.lines.length] as const);
      sim.note(`the disks fill up, and the remedy will be: ${remedy}`);
      if (remedy === "MQTT subscriber") await this.#fillAndDrainQueue();
      else await this.#fillAndFreeStream(remedy);
      sim.note("the space is free");
      await sim.eventually(
        `publishing after the ${remedy}`,
        async () => succeeded(await sim.client.request("probe", this.#payload)),
      );
      sim.note("publishing has resumed");
      for (const [log, from] of logs) checkLoggedOnce(log.lines.slice(from));
    }
  }

  /** Without a quorum nothing is refused, so the amount has a limit too. */
  get #goesOn(): boolean {
    return !this.#isRefused && this.#offered < 3 * this.sim.capacity;
  }

  #anyPayload(): Uint8Array {
    const payload = this.sim.random.chance(0.8)
      ? this.#payload
      : this.#payload.subarray(0, this.sim.random.below(9_000));
    this.#offered += payload.length;
    return payload;
  }

  async #fillAndFreeStream(remedy: string): Promise<void> {
    const { sim, sim: { client, random } } = this;
    await client.insist("STREAM.CREATE.PROBE", { name: "PROBE", subjects: ["probe"], max_msgs: 1 });
    const retention = remedy === "acks" ? "workqueue" : "limits";
    const subjects = remedy === "purge of a subject" || random.chance(0.5) ? ["bulk.*"] : ["bulk.many"];
    await client.insist("STREAM.CREATE.BULK", { name: "BULK", subjects, retention, allow_atomic: true });
    const config = { durable_name: "worker", ack_policy: "explicit", ack_wait: 2e9 };
    if (remedy === "acks") await client.insist("CONSUMER.CREATE.BULK.worker", { stream_name: "BULK", config });
    while (this.#goesOn) {
      // These few messages keep a part of many files alive.
      if (remedy === "purge of a subject") this.#count(await client.request("bulk.few", "x"), 1);
      const count = random.pick([1, 4, 8, 24]);
      const isDisturbed = count > 8 && sim.nodes.length > 1 && random.chance(0.3) && sim.faults.endedAt < Infinity;
      if (isDisturbed) sim.spawn(() => sim.faults.inject("slow followers"));
      await (random.chance(0.3) ? this.#sendBatch(count) : this.#sendBurst(count));
      await sim.sleep(random.pick([1, 100]));
    }
    if (retention === "limits" && random.seed % 4 === 3) await this.#addConsumers();
    await sim.sleep(random.pick([0, 1_500]));
    const { messages } = (await client.insist("STREAM.INFO.BULK")).state;
    sim.note(`BULK has ${messages} messages`);
    if (messages < this.#acknowledged || messages > this.#acknowledged + this.#unknown) {
      const told = `${this.#acknowledged} were acknowledged and ${this.#unknown} got no reply`;
      throw new Violation("a reply is true", `BULK has ${messages} messages, but ${told}`);
    }
    if (remedy === "acks") await this.#acknowledgeAll();
    else if (remedy !== "deletion") {
      await client.insist("STREAM.PURGE.BULK", remedy === "purge" ? undefined : { filter: "bulk.many" });
    }
    if (remedy !== "deletion") {
      await sim.eventually(
        `publishing after the ${remedy}`,
        async () => succeeded(await client.request("probe", this.#payload)),
      );
    }
    await sim.eventually("the deletion", async () => {
      const reply = await client.api("STREAM.DELETE.BULK");
      return succeeded(reply) ?? reply?.error.code === 404;
    });
  }

  /** Together they are larger than the headroom and the reserves. */
  async #addConsumers(): Promise<void> {
    const metadata = { padding: "x".repeat(30_000) };
    for (let i = 0; i * metadata.padding.length < this.sim.capacity / 4; i++) {
      const config = { durable_name: `c${i}`, metadata };
      await this.sim.client.api(`CONSUMER.CREATE.BULK.c${i}`, { stream_name: "BULK", config });
    }
  }

  #count(reply: { error?: { description: string } } | undefined, messages: number): void {
    if (reply === undefined) this.#unknown += messages;
    else if (reply.error === undefined) this.#acknowledged += messages;
    // A smaller publish may still fit after the refusal of a large one.
    else if (messages === 1 && /space|full|resources/.test(reply.error.description)) this.#isRefused = true;
    if (reply?.error !== undefined) this.sim.note(`${messages} refused: ${reply.error.description}`);
  }

  async #sendBurst(count: number): Promise<void> {
    const send = async () => this.#count(await this.sim.client.request("bulk.many", this.#anyPayload()), 1);
    await Promise.all(Array.from({ length: count }, send));
  }

  async #sendBatch(count: number): Promise<void> {
    const { client } = this.sim;
    const [via, id] = [client.connection(), ++this.#batches];
    const headers = (place: number) => `Nats-Batch-Id: ${id}\r\nNats-Batch-Sequence: ${place}\r\n`;
    const none = new Uint8Array(0);
    for (let i = 1; i < count; i++) via?.publishRequest(Buffer.from("bulk.many"), none, this.#anyPayload(), headers(i));
    const commit = `${headers(count)}Nats-Batch-Commit: 1\r\n`;
    this.#count(await client.request("bulk.many", this.#anyPayload(), commit, via), count);
  }

  async #acknowledgeAll(): Promise<void> {
    const { sim, sim: { client } } = this;
    await sim.eventually("acknowledging the work queue", async () => {
      const [via, inbox] = [client.connection(), `worker.${sim.clock.now()}`];
      const subscription = via?.subscribe(inbox, ({ buffer, replyStart, replyEnd }) => {
        if (replyEnd > replyStart) via.publish(buffer.slice(replyStart, replyEnd), Buffer.from("+ACK"));
      });
      const pull = JSON.stringify({ batch: 1_000, expires: 4e8 });
      via?.publishRequest(Buffer.from("$JS.API.CONSUMER.MSG.NEXT.BULK.worker"), Buffer.from(inbox), Buffer.from(pull));
      await sim.sleep(500);
      subscription?.unsubscribe();
      return (await client.api("STREAM.INFO.BULK"))?.state?.messages === 0;
    });
  }

  async #fillAndDrainQueue(): Promise<void> {
    const { sim, sim: { client } } = this;
    await client.insist("STREAM.CREATE.PROBE", { name: "PROBE", subjects: ["probe"], max_msgs: 1 });
    const subscribe = () => client.mqtt(QUEUE, PERSISTENT, async (wire) => (await wire.subscribe("images"))[0] === 1);
    await sim.eventually("a subscription", subscribe);
    const [missing, refused] = [new Set<number>(), new Set<number>()];
    let last = 0;
    await sim.eventually("filling the queue", () =>
      client.mqtt("camera", {}, async (wire) => {
        while (this.#goesOn) {
          const payload = Buffer.from(this.#anyPayload());
          const code = await wire.publish("images", Buffer.concat([Buffer.from(`${++last}`.padEnd(8)), payload]));
          (code < 0x80 ? missing : refused).add(last);
          this.#isRefused = code >= 0x80;
        }
        return true;
      }));
    await sim.sleep(sim.random.pick([0, 1_500]));
    sim.note(`the queue has ${missing.size} messages`);
    await sim.eventually("draining the MQTT queue", () =>
      client.mqtt(QUEUE, PERSISTENT, async (wire) => {
        const take = ({ payload, messageId }: { payload: Buffer | string; messageId?: number }) => {
          const number = Number(payload.slice(0, 8).toString());
          if (refused.has(number)) {
            throw new Violation("every reply is final", `the refused image ${number} is delivered`);
          }
          missing.delete(number);
          wire.send({ cmd: "puback", messageId });
        };
        wire.onPacket = (packet) => sim.guard(() => packet.cmd === "publish" && take(packet));
        for (const packet of wire.inbox.splice(0)) wire.onPacket(packet);
        for (let size = -1; size !== missing.size; await sim.sleep(500)) size = missing.size;
        return missing.size === 0;
      }));
  }
}

/** `lines` are what one process has logged during one episode. Each handover is an event of its own. */
function checkLoggedOnce(lines: readonly string[]): void {
  const aboutSpace = lines.filter((line) => /^(WRN|ERR) .*(space|disk is full|almost full)/.test(line));
  const repeated = aboutSpace.find((line, i) => aboutSpace.indexOf(line) < i);
  if (repeated !== undefined) throw new Violation("an episode logs each line once", repeated);
}
