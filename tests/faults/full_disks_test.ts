/** Three real hosts fill their disks and free them again, many times and without outside help. Needs Linux and root. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { statfsSync } from "node:fs";
import { connect, headers, type MsgHdrs, type NatsConnection } from "@nats-io/transport-node";
import { networkScenario } from "../support/processes/hosts.ts";
import { pause, Site } from "./site.ts";

const DISK_SIZE = 200_000_000;
const CYCLES = 20;
const BURST = 12;
/** Milliseconds. */
const RESUME_MAX = 30_000, TIMEOUT = 5_000;
const REMEDIES = ["purge", "purge of a subject", "acks", "deletion"] as const;
const PAYLOAD = randomBytes(1_000_000);

class Client {
  /** The number of messages without a reply. */
  unknown = 0;
  /** Whether the last publish was refused for lack of space. */
  isFull = false;
  #batches = 0;

  constructor(readonly nats: NatsConnection) {}

  /** Returns `undefined` without a reply, as after a leader change on a busy machine. */
  async request(subject: string, body: Uint8Array | string = "", fields?: MsgHdrs) {
    const options = { timeout: TIMEOUT, ...(fields && { headers: fields }) };
    const reply = await this.nats.request(subject, body, options).catch(() => undefined);
    // deno-lint-ignore no-explicit-any
    return reply?.json<any>();
  }

  /** Repeats the request until it has succeeded, or finds its stream deleted. */
  async api(subject: string, request?: object) {
    for (const end = performance.now() + RESUME_MAX;; await pause(100)) {
      const reply = await this.request(`$JS.API.${subject}`, JSON.stringify(request));
      if (reply !== undefined && (reply.error === undefined || reply.error.code === 404)) return reply;
      assert.ok(performance.now() < end, `${subject}: ${reply?.error.description}`);
    }
  }

  /** Returns whether it is acknowledged. It ends a batch of `count` messages. */
  async publish(subject: string, body: Uint8Array | string = PAYLOAD, fields?: MsgHdrs, count = 1): Promise<boolean> {
    const reply = await this.request(subject, body, fields);
    if (reply === undefined) this.unknown += count;
    this.isFull = /no space left/.test(reply?.error?.description);
    return reply !== undefined && reply.error === undefined;
  }

  /** Returns the number of stored messages. */
  async burst(subject: string): Promise<number> {
    return (await Promise.all(Array.from({ length: BURST }, () => this.publish(subject)))).filter(Boolean).length;
  }

  async atomicBatch(subject: string): Promise<number> {
    const id = String(++this.#batches);
    const fieldsOf = (place: number) => {
      const fields = headers();
      fields.set("Nats-Batch-Id", id);
      fields.set("Nats-Batch-Sequence", String(place));
      if (place === BURST) fields.set("Nats-Batch-Commit", "1");
      return fields;
    };
    for (let place = 1; place < BURST; place++) this.nats.publish(subject, PAYLOAD, { headers: fieldsOf(place) });
    return await this.publish(subject, PAYLOAD, fieldsOf(BURST), BURST) ? BURST : 0;
  }

  /** Publishes until a single message has been refused twice in a row, and returns the number of stored messages. */
  async fill(): Promise<number> {
    let stored = this.unknown = 0;
    for (let refusals = 0, round = 0; refusals < 2; round++) {
      if (await this.publish("bulk.few", "x")) stored++;
      const added = round % 2 === 0 ? await this.burst("bulk.many") : await this.atomicBatch("bulk.many");
      const isStored = await this.publish("bulk.many");
      stored += added + Number(isStored);
      refusals = this.isFull ? refusals + 1 : 0;
      if (!isStored) await pause(300);
    }
    return stored;
  }

  async acknowledgeAll(): Promise<void> {
    while ((await this.api("STREAM.INFO.BULK")).state.messages > 0) {
      const pull = this.nats.request("$JS.API.CONSUMER.MSG.NEXT.BULK.worker", '{"expires":1000000000}', {
        timeout: TIMEOUT,
        // A message keeps its own subject, by which the shared inbox would not find the request.
        noMux: true,
      });
      (await pull.catch(() => undefined))?.respond("+ACK");
    }
  }
}

networkScenario(import.meta.url, `${CYCLES} cycles of filling and freeing three disks`, async (fixture) => {
  const site = await Site.make(fixture, { jetstream: true, diskSize: DISK_SIZE });
  const client = new Client(await connect({ servers: `${site.hosts.address("a")}:4222` }));
  fixture.closeAtEnd(client.nats);
  const usage = () =>
    [...site.disks.values()].map(({ folder }) => {
      const { blocks, bfree, bavail } = statfsSync(folder);
      return Math.round(100 * (blocks - bfree) / (blocks - bfree + bavail));
    });
  await client.api("STREAM.CREATE.PROBE", { name: "PROBE", subjects: ["probe"], max_msgs: 1 });
  for (let cycle = 0; cycle < CYCLES; cycle++) {
    const remedy = REMEDIES[cycle % REMEDIES.length]!;
    const retention = remedy === "acks" ? "workqueue" : "limits";
    await client.api("STREAM.CREATE.BULK", { name: "BULK", subjects: ["bulk.*"], retention, allow_atomic: true });
    const config = { durable_name: "worker", ack_policy: "explicit", ack_wait: 2e9 };
    await client.api("CONSUMER.CREATE.BULK.worker", { stream_name: "BULK", config });
    const stored = await client.fill();
    const { state } = await client.api("STREAM.INFO.BULK");
    assert.ok(state.messages >= stored && state.messages <= stored + client.unknown, `${state.messages} of ${stored}`);
    assert.ok(state.bytes > DISK_SIZE / 2, `only ${state.bytes} bytes fit`);
    const whenFull = usage();
    if (remedy === "acks") await client.acknowledgeAll();
    else if (remedy === "deletion") await client.api("STREAM.DELETE.BULK");
    else await client.api("STREAM.PURGE.BULK", remedy === "purge" ? {} : { filter: "bulk.many" });
    const freedAt = performance.now();
    while (await client.burst("probe") < BURST) {
      assert.ok(performance.now() < freedAt + RESUME_MAX, `cycle ${cycle}: publishing does not resume (${remedy})`);
      await pause(100);
    }
    const took = Math.round(performance.now() - freedAt);
    console.log(`${remedy}: ${stored} messages, disks at ${whenFull.join(", ")} %, resumed after ${took} ms`);
    if (remedy !== "deletion") await client.api("STREAM.DELETE.BULK");
  }
  assert.equal(await site.messagesOf("probe"), 1);
});
