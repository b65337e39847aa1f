/**
 * Seeded hostile requests, publish headers and acks. Every request gets a reply, no server fails, a refused request
 * leaves no channel or stream behind, other streams are untouched, and the servers restart. `FUZZ_SEED` replays one
 * seed.
 */
import assert from "node:assert/strict";
import { SeededRandom } from "../../support/seeded_random.ts";
import { rounds } from "../../support/series.ts";
import { hostileBatch } from "./hostile_publishes.ts";
import { HostileRequests, STREAMS } from "./hostile_requests.ts";
import { scheduleHeaders } from "./hostile_schedules.ts";
import { type Json, type Reply, standalone, threeNodes, type VirtualJetStream } from "./virtual_jetstream.ts";

const STEPS = 400;
/** A pull may wait for ever. */
const MAY_BE_SILENT = /^CONSUMER\.MSG\.NEXT/;

function seeds(few: number, many: number): number[] {
  const only = Deno.env.get("FUZZ_SEED");
  return only === undefined ? Array.from({ length: rounds(few, many) }, (_, i) => i + 1) : [Number(only)];
}

class Fuzzer {
  readonly #servers: VirtualJetStream;
  readonly #random: SeededRandom;
  readonly #requests: HostileRequests;
  /** The replies to pulls and the pushed messages, which supply real ack subjects. */
  readonly #inboxes: Reply[][];
  last = "";
  accepted = 0;

  constructor(servers: VirtualJetStream, seed: number) {
    this.#servers = servers;
    this.#random = new SeededRandom(seed);
    this.#requests = new HostileRequests(this.#random.fork());
    this.#inboxes = [servers.client.collect("pushed")];
  }

  async step(): Promise<void> {
    const kind = this.#random.below(10);
    if (kind < 6) await this.#call();
    else if (kind < 9) this.#publish();
    else this.#ack();
    await this.#servers.clock.advance(this.#random.chance(0.02) ? 1_100 : 3);
    assert.deepEqual(this.#servers.failures(), []);
  }

  async #call(): Promise<void> {
    const { client, clock } = this.#servers;
    const { operation, body } = this.#requests.call();
    this.last = `${operation} ${body}`;
    if (MAY_BE_SILENT.test(operation)) return void this.#inboxes.push(client.send(`$JS.API.${operation}`, body));
    const isChange = /^STREAM\.(CREATE|UPDATE)/.test(operation);
    const before = isChange ? await this.configs() : undefined;
    const reply = await client.request(`$JS.API.${operation}`, body);
    assert.ok(reply !== undefined, "no reply");
    if (operation.startsWith("DIRECT")) return;
    const { error } = JSON.parse(reply.text, assertDecodable);
    if (error === undefined) this.accepted++;
    else if (isChange) assert.deepEqual(await this.configs(), before);
    if (error === undefined && operation.includes("STEPDOWN")) await clock.advance(3_000);
  }

  #publish(): void {
    const subject = `${this.#random.pick(STREAMS)}.${this.#random.between(1, 2)}`;
    const headers = [
      ...this.#random.chance(0.3) ? scheduleHeaders(this.#random, subject) : [],
      ...this.#requests.headers(),
    ];
    this.last = `${subject} ${JSON.stringify(headers)}`;
    this.#servers.client.send(subject, "data", headers);
    for (const { data, reply, lines } of hostileBatch(this.#random)) {
      this.#servers.client.publish(subject, data, reply, lines);
    }
  }

  #ack(): void {
    const delivered = this.#inboxes.flat().map(({ reply }) => reply).filter((reply) => reply !== "").slice(-5);
    const { subject, body } = this.#requests.ack(
      this.#random.pick([...delivered, "$JS.ACK.A.c.1.1.1.1.0", "$JS.FC.A.c.1"]),
    );
    this.last = `${subject} ${body}`;
    this.#servers.client.send(subject, body);
  }

  async configs(): Promise<Json[]> {
    return (await this.#servers.client.api("STREAM.LIST")).streams.map(({ config }: Json) => config);
  }
}

/** One value that a Go client cannot decode makes it reject a whole list. */
function assertDecodable(key: string, value: unknown): unknown {
  if (typeof value === "number") assert.ok(Number.isInteger(value) && Math.abs(value) < 2 ** 63, `${key}: ${value}`);
  if (typeof value === "string" && /^(opt_start_time|pause_until|created)$/.test(key)) {
    assert.match(value, /^\d{4}-.*T/);
  }
  return value;
}

async function fuzz(servers: VirtualJetStream, seed: number): Promise<void> {
  const { client, clock } = servers;
  const fuzzer = new Fuzzer(servers, seed);
  try {
    await client.createStream({ name: "bystander" });
    await client.json("bystander", "kept");
    for (let i = 0; i < STEPS; i++) await fuzzer.step();
    assert.ok(fuzzer.accepted > STEPS / 20, `only ${fuzzer.accepted} requests were accepted`);
    const configs = await fuzzer.configs();
    fuzzer.last = "the restart";
    await servers.restart();
    await clock.advance(2_000);
    assert.deepEqual(servers.failures(), []);
    assert.deepEqual(await fuzzer.configs(), configs);
    assert.equal(await client.countIn("bystander"), 1);
  } catch (cause) {
    throw new Error(`FUZZ_SEED=${seed} failed at ${fuzzer.last.replace(/(.{1,2}?)\1{20,}/g, "$1…")}`, { cause });
  } finally {
    servers.stop();
  }
}

Deno.test("hostile requests do not harm a standalone server", async (test) => {
  for (const seed of seeds(3, 40)) await test.step(`seed ${seed}`, async () => await fuzz(await standalone(), seed));
});

Deno.test("hostile requests do not harm a cluster", async (test) => {
  for (const seed of seeds(1, 8)) {
    await test.step(`seed ${seed}`, async () => await fuzz(await threeNodes(seed), seed));
  }
});
