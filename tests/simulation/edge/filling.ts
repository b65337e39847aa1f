/** Fills the disks until the server refuses, frees the space as a client would, and waits until publishing resumes. */
import { Buffer } from "node:buffer";
import { PERSISTENT } from "../../support/mqtt/mqtt_wire.ts";
import { Violation } from "../simulation.ts";
import { Channels } from "./channels.ts";
import { succeeded } from "./client.ts";
import type { EdgeSimulation } from "./edge_simulation.ts";

/** Leaves room for the headers within `max_payload`. */
const HEADROOM = 200;
const QUEUE = "sleeper";
const REMEDIES = [
  "purge",
  "purge of a subject",
  "purge of a subject",
  "deletion",
  "acks",
  "MQTT subscriber",
  "STAN purge",
];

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
      const remedy = random.pick(REMEDIES);
      const logs = sim.nodes.map(({ log }) => [log, log.lines.length] as const);
      sim.note(`the disks fill up, and the remedy will be: ${remedy}`);
      await sim.client.insist("STREAM.CREATE.PROBE", { name: "PROBE", subjects: ["probe"], max_msgs: 1 });
      sim.disks.isFilling = true;
      if (remedy === "MQTT subscriber") await this.#fillAndDrainQueue();
      else if (remedy === "STAN purge") await this.#fillAndPurgeChannels();
      else await this.#fillAndFreeStream(remedy);
      sim.note("the space is free");
      await this.#expectResumed(remedy);
      sim.note("publishing has resumed");
      for (const [log, from] of logs) checkLoggedOnce(log.lines.slice(from));
      sim.disks.giveBack();
      sim.disks.isFilling = false;
    }
  }

  async #expectResumed(remedy: string): Promise<void> {
    const { sim } = this;
    await sim.eventually(
      `publishing after the ${remedy}`,
      async () => succeeded(await sim.client.request("probe", this.#payload)),
    );
  }

  /** Another program may take what the server has left. The writes in flight can exceed the reserve of so small a disk. */
  async #takeRest(): Promise<void> {
    const { sim, sim: { client, disks, random } } = this;
    if (random.chance(0.5)) await sim.sleep(1_500), disks.takeBytes();
    if (random.chance(0.7) && disks.takeFiles()) await client.api("STREAM.CREATE.LATE", { name: "LATE" });
    await sim.sleep(random.pick([0, 1_500]));
  }

  #checkCount(messages: number): void {
    this.sim.note(`${messages} messages are stored`);
    if (messages >= this.#acknowledged && messages <= this.#acknowledged + this.#unknown) return;
    const told = `${this.#acknowledged} were acknowledged and ${this.#unknown} got no reply`;
    throw new Violation("a reply is true", `${messages} messages are stored, but ${told}`);
  }

  async #fillAndPurgeChannels(): Promise<void> {
    const { sim, sim: { random } } = this;
    const channels = new Channels(sim, ["red", "green", "blue"].slice(random.below(3)));
    const send = async () => this.#count(await channels.publish(random.pick(channels.names), this.#anyPayload()), 1);
    for (await send(); this.#goesOn; await sim.sleep(random.pick([1, 100]))) {
      await Promise.all(Array.from({ length: random.pick([1, 4, 8]) }, send));
    }
    await this.#takeRest();
    const counts = await channels.counts();
    this.#checkCount(counts.reduce((sum, count) => sum + count));
    await channels.purge(counts);
    await this.#expectResumed("STAN purge");
    await channels.remove();
  }

  /** Without a quorum nothing is refused, so the amount has a limit too. */
  get #goesOn(): boolean {
    return !this.#isRefused && this.#offered < 3 * this.sim.disks.capacity;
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
    const retention = remedy === "acks" ? "workqueue" : "limits";
    const subjects = remedy === "purge of a subject" || random.chance(0.5) ? ["bulk.*"] : ["bulk.many"];
    await client.insist("STREAM.CREATE.BULK", { name: "BULK", subjects, retention, allow_atomic: true });
    const config = { durable_name: "worker", ack_policy: "explicit", ack_wait: 2e9 };
    if (remedy === "acks") await client.insist("CONSUMER.CREATE.BULK.worker", { stream_name: "BULK", config });
    const keepsThird = remedy === "purge of a subject" && !sim.disks.hasUnequalQuorum && random.chance(0.6);
    while (this.#goesOn) {
      // These messages keep a part of many files alive.
      if (remedy === "purge of a subject") {
        this.#count(await client.request("bulk.few", keepsThird ? this.#anyPayload() : "x"), 1);
      }
      const count = keepsThird ? random.pick([2, 3]) : random.pick([1, 4, 8, 24]);
      const isDisturbed = count > 8 && sim.nodes.length > 1 && random.chance(0.3) && sim.faults.endedAt < Infinity;
      if (isDisturbed) sim.spawn(() => sim.faults.inject("slow followers"));
      await (random.chance(0.3) ? this.#sendBatch(count) : this.#sendBurst(count));
      await sim.sleep(random.pick([1, 100]));
    }
    const hasLargerNode = sim.disks.largest.files.capacity > sim.disks.capacity;
    if (retention === "limits" && random.chance(hasLargerNode ? 0.8 : 0.3)) {
      await this.#addConsumers(hasLargerNode ? 3_000 : random.pick([3_000, 30_000]));
    }
    await this.#takeRest();
    this.#checkCount((await client.insist("STREAM.INFO.BULK")).state.messages);
    if (remedy === "acks") await this.#acknowledgeAll();
    else if (remedy !== "deletion") {
      await client.insist("STREAM.PURGE.BULK", remedy === "purge" ? undefined : { filter: "bulk.many" });
    }
    if (remedy !== "deletion") await this.#expectResumed(remedy);
    await sim.eventually("the deletion", async () => {
      const reply = await client.api("STREAM.DELETE.BULK");
      return succeeded(reply) ?? reply?.error.code === 404;
    });
  }

  /** Together they are larger than the headroom and the reserves. A leader with a larger disk has to refuse them too. */
  async #addConsumers(size: number): Promise<void> {
    const { client, disks } = this.sim;
    await client.api("STREAM.LEADER.STEPDOWN.BULK", { placement: { preferred: disks.largest.name } });
    const metadata = { padding: "x".repeat(size) };
    for (let i = 0, failures = 0; i < Math.min(500, disks.capacity / 4 / size) && failures < 10; i++) {
      const config = { durable_name: `c${i}`, metadata };
      const reply = await client.api(`CONSUMER.CREATE.BULK.c${i}`, { stream_name: "BULK", config });
      if (!succeeded(reply)) failures++, await this.sim.sleep(100);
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
    await this.#takeRest();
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

/** `lines` are what one process has logged during one episode. Each handover and each installation is an event of its own. */
function checkLoggedOnce(lines: readonly string[]): void {
  const ended = lines.findLastIndex((line) => line.includes("enough free space again"));
  let logged: string[] = [];
  for (const line of lines.slice(ended + 1)) {
    if (line.includes("fetching snapshot")) logged = logged.filter((each) => !each.includes("from a snapshot"));
    if (!/^(WRN|ERR) .*(space|disk is full|almost full)/.test(line)) continue;
    // Each refused command of the operator has its own line.
    if (line.includes("Error removing node")) continue;
    if (logged.includes(line)) throw new Violation("an episode logs each line once", line);
    logged.push(line);
  }
}
