/** `max_file_store` applies to a stream whichever kind of client publishes to it. */
import assert from "node:assert/strict";
import { jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { scenario } from "../support/scenario.ts";

scenario("STAN publishes to a stream stop at max_file_store, and those to a plain channel do not", async (fixture) => {
  Deno.writeTextFileSync(`${fixture.folder}/x.conf`, `jetstream { store_dir: data, max_file_store: 2500 }`);
  const { url } = await fixture.server(["-c", "x.conf"]);
  const connection = await connect({ servers: url });
  fixture.finally(() => connection.close());
  const { streams } = await jetstreamManager(connection);
  await streams.add({ name: "orders" });
  const client = await fixture.client(url, "publisher");
  const publish = (channel: string) => client.publish(channel, "x".repeat(1_000));
  await publish("orders");
  await publish("orders");
  await assert.rejects(publish("orders"), /stan: insufficient resources/);
  await publish("other");
  await streams.purge("orders");
  await publish("orders");
  assert.equal((await streams.info("orders")).state.last_seq, 3);
});
