/** A JetStream client that asks for more than the server may buffer for it. */
import assert from "node:assert/strict";
import { AckPolicy, jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { scenario } from "../../support/scenario.ts";

const COUNT = 60;

scenario("a pull of six times max_pending arrives whole and in order, under backpressure", async (fixture) => {
  const config = Deno.makeTempFileSync();
  fixture.finally(() => Deno.removeSync(config));
  Deno.writeTextFileSync(config, "max_pending: 10MB");
  const { url } = await fixture.server(["-js", "-sd", "store", "-c", config]);
  const nc = await connect({ servers: url, reconnect: false });
  fixture.finally(() => nc.close());
  const manager = await jetstreamManager(nc, { timeout: 30_000 });
  await manager.streams.add({ name: "S", subjects: ["s.>"] });
  await manager.consumers.add("S", { durable_name: "c", ack_policy: AckPolicy.All });
  const js = jetstream(nc, { timeout: 30_000 });
  for (let i = 0; i < COUNT; i++) await js.publish("s.x", new Uint8Array(1_000_000));
  const sequences: number[] = [];
  const consumer = await js.consumers.get("S", "c");
  for await (const { seq } of await consumer.fetch({ max_messages: COUNT, expires: 60_000 })) sequences.push(seq);
  assert.deepEqual(sequences, Array.from({ length: COUNT }, (_, i) => i + 1));
});
