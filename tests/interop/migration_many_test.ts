/**
 * Many channels and durables migrate to JetStream while publishers and subscribers keep running. `JETSTREAM_MESSAGES`
 * sets the number of messages, 20,000 by default.
 */
import assert from "node:assert/strict";
import { JetStreamServer, jetStreamServers } from "../support/processes/jetstream_server.ts";
import { order } from "../support/admin_client.ts";
import { scenario } from "../support/scenario.ts";
import type { StanClient } from "../support/stan/stan_client.ts";

const MESSAGES = Number(Deno.env.get("JETSTREAM_MESSAGES") ?? 20_000);
const CHANNELS = Array.from({ length: 20 }, (_, i) => `orders.${i}`);
const EACH = MESSAGES / CHANNELS.length;
const DURABLES = Array.from({ length: 50 }, (_, i) => ({ name: `d${i}`, channel: CHANNELS[i % CHANNELS.length]! }));
/** How many of the newest messages each durable has read, and the interval of those that it left unacknowledged. */
const READ = 300;
const LEFT_EVERY = 7;
const PAYLOAD = "x".repeat(250);

/** Publishes sequentially until it is stopped, and records each latency. */
class SteadyPublisher {
  readonly counts = new Map<string, number>();
  longest = 0;
  #stopped = false;
  readonly #work: Promise<void>;

  constructor(client: StanClient) {
    this.#work = this.#publish(client);
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#work;
  }

  async #publish(client: StanClient): Promise<void> {
    for (let i = 0; !this.#stopped; i++) {
      const channel = CHANNELS[i % CHANNELS.length]!;
      const begun = performance.now();
      await client.publish(channel, `live ${i}`);
      this.longest = Math.max(this.longest, performance.now() - begun);
      this.counts.set(channel, (this.counts.get(channel) ?? 0) + 1);
    }
  }
}

async function fill(client: StanClient): Promise<void> {
  for (const channel of CHANNELS) {
    for (let sent = 0; sent < EACH;) {
      const count = Math.min(2_000, EACH - sent);
      await Promise.all(Array.from({ length: count }, (_, i) => client.publish(channel, `${sent + i + 1} ${PAYLOAD}`)));
      sent += count;
    }
  }
}

for (const [name, path] of Object.entries(jetStreamServers)) {
  scenario(
    `${name}: ${MESSAGES} messages and ${DURABLES.length} durables leave while everybody goes on`,
    async (fixture) => {
      const { url } = await fixture.server(["-store", "file", "-dir", "data", "-max_msgs", "0", "-max_bytes", "0"]);
      const target = await JetStreamServer.start(fixture, path);
      const places = ["-nats_server", url, "--to", target.url];
      const client = await fixture.client(url, "publisher");
      await fill(client);
      const worker = await fixture.client(url, "worker");
      const isRetained = (sequence: number) => sequence % LEFT_EVERY === 0;
      for (const { name, channel } of DURABLES) {
        const start = { sequence: EACH - READ + 1 };
        const subscribeOptions = { durable: name, start, manualAcks: true, maxInFlight: READ, ackWaitMillis: 600_000 };
        const subscription = await worker.subscribe(channel, subscribeOptions);
        for (const message of await subscription.take(READ)) if (!isRetained(message.sequence)) message.ack();
      }
      await worker.close();

      const stayed = await (await fixture.client(url, "stays")).subscribe(CHANNELS[0]!);
      const publisher = new SteadyPublisher(await fixture.client(url, "steady"));
      const begun = performance.now();
      const copying = fixture.launch(["jetstream", "copy", ...places]);
      await copying.line(/follows, until this command is ended/);
      console.log(`copied: ${copying.lines.filter((line) => line.startsWith("copied")).join("; ")}`);
      console.log(
        `${MESSAGES} messages in ${Math.round(performance.now() - begun)} ms, the start of the command included`,
      );
      const delivered = new Map<string, number[]>();
      for (const { name, channel } of DURABLES) {
        const moved = await order(["jetstream", "move", channel, name, ...places]);
        assert.deepEqual([moved.errors, moved.code], ["", 0]);
        const application = await target.use(channel.replace(".", "_"), `worker_${name}`);
        const old = Math.floor(EACH / LEFT_EVERY) - Math.floor((EACH - READ) / LEFT_EVERY);
        const messages = await application.take(old + 2);
        for (const message of messages) assert.ok(await message.ackAck());
        delivered.set(name, messages.map(({ seq }) => seq));
        await application.close();
      }
      await publisher.stop();
      console.log(`the slowest of the live messages took ${Math.round(publisher.longest)} ms`);

      for (const { name } of DURABLES) {
        const expected = Array.from({ length: READ }, (_, i) => EACH - READ + 1 + i).filter(isRetained);
        assert.deepEqual(delivered.get(name), [...expected, EACH + 1, EACH + 2], name);
      }
      const live = publisher.counts.get(CHANNELS[0]!)!;
      assert.deepEqual(
        (await stayed.take(live)).map(({ sequence }) => sequence),
        Array.from({ length: live }, (_, i) => EACH + 1 + i),
      );
      await copying.kill();
      assert.equal((await order(["jetstream", "copy", "--once", ...places])).errors, "");
      const verified = await order(["jetstream", "verify", "--json", ...places]);
      assert.deepEqual([verified.errors, verified.code], ["", 0]);
      assert.equal(verified.json.durables.length, DURABLES.length);
      const total = verified.json.channels.reduce(
        (sum: number, { messages }: { messages: number }) => sum + messages,
        0,
      );
      assert.equal(total, MESSAGES + [...publisher.counts.values()].reduce((sum, count) => sum + count, 0));
    },
  );
}
