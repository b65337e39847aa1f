/** A large indexed stream starts without rescanning its messages, and rescans them when it has to. */
import assert from "node:assert/strict";
import {
  AckPolicy,
  jetstream,
  jetstreamManager,
  type JsMsg,
  RetentionPolicy,
  type StreamInfo,
} from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { eventually } from "../../support/deadline.ts";
import { scenario } from "../../support/scenario.ts";

const SIZE = 1_000_000;
const args = ["-js", "-sd", "store"];

scenario(
  "what is left of a large stream is known after a stop and after a kill, and told again once a message was deleted",
  async (fixture) => {
    /** Starts the server, reads the stream's state, applies `change`, and stops the server with `signal`. */
    const run = async (signal: Deno.Signal, change: (url: string) => Promise<unknown> = async () => {}) => {
      const { url, server } = await fixture.server(args);
      const nc = await connect({ servers: url });
      const { streams } = await jetstreamManager(nc, { checkAPI: false });
      const { state } = await eventually<StreamInfo>(() => streams.info("many").catch(() => undefined), "the stream");
      await change(url);
      await nc.close();
      await server.terminate(signal).catch(() => {});
      return [state.messages, state.num_subjects, state.last_seq];
    };
    const publish = async (url: string, count: number) => {
      const nc = await connect({ servers: url });
      const js = jetstream(nc);
      for (let i = 0; i < count; i++) await js.publish(`many.${i % 7}`, new Uint8Array(SIZE));
      await nc.close();
    };

    const { url, server } = await fixture.server(args);
    const nc = await connect({ servers: url });
    const { streams } = await jetstreamManager(nc);
    await streams.add({ name: "many", subjects: ["many.*"], max_msgs_per_subject: 11 });
    await nc.close();
    await publish(url, 70);
    await server.terminate();

    damageFirstMessage(`${fixture.folder}/store`);
    assert.deepEqual(await run("SIGKILL", (url) => publish(url, 14)), [70, 7, 70]);
    assert.deepEqual(await run("SIGKILL"), [77, 7, 84]);
    await run("SIGKILL", async (url) => {
      const nc = await connect({ servers: url });
      await (await jetstreamManager(nc)).streams.deleteMessage("many", 84);
      await nc.close();
    });
    assert.deepEqual(await run("SIGTERM"), [76, 7, 84]);
  },
);

/** Only a full rescan notices this corruption. */
function damageFirstMessage(folder: string): void {
  for (const { name, isDirectory } of Deno.readDirSync(folder)) {
    const path = `${folder}/${name}`;
    if (isDirectory) damageFirstMessage(path);
    else if (name === "msgs.1.dat") {
      const bytes = Deno.readFileSync(path);
      bytes.fill(0xff, 12, 20);
      Deno.writeFileSync(path, bytes);
    }
  }
}

scenario("after a restart streams follow their own limits, not the channel limits", async (fixture) => {
  const limited = [...args, "-mm", "10"];
  const { url, server } = await fixture.server(limited);
  const nc = await connect({ servers: url });
  const { streams } = await jetstreamManager(nc);
  await streams.add({ name: "one" });
  await streams.add({ name: "many", subjects: ["many.*"], max_msgs: 20 });
  const js = jetstream(nc);
  for (let i = 1; i <= 25; i++) await Promise.all([js.publish("one", "text"), js.publish("many.a", "text")]);
  await nc.close();
  await server.terminate();
  const again = await fixture.server(limited);
  const other = await connect({ servers: again.url });
  fixture.finally(() => other.close());
  const manager = await jetstreamManager(other, { checkAPI: false });
  const countIn = async (stream: string) => (await manager.streams.info(stream)).state.messages;
  assert.deepEqual([await countIn("one"), await countIn("many")], [25, 20]);
  await jetstream(other).publish("one", "text");
  assert.equal(await countIn("one"), 26);
});

scenario("requests during start-up get their replies once the streams are recovered", async (fixture) => {
  const { url, server } = await fixture.server(args);
  const nc = await connect({ servers: url });
  const js = jetstream(nc);
  await (await jetstreamManager(nc)).streams.add({ name: "many", subjects: ["many.*"] });
  for (let i = 0; i < 40; i++) await js.publish(`many.${i % 7}`, new Uint8Array(SIZE));
  // Then all messages are read at the next start.
  await (await jetstreamManager(nc)).streams.deleteMessage("many", 1);
  await nc.close();
  await server.kill();
  const again = fixture.launch(["-a", "127.0.0.1", "-p", new URL(url).port, ...args]);
  const early = await eventually(() => connect({ servers: url }).catch(() => undefined), "the port");
  fixture.finally(() => early.close());
  const [ack, { state }] = await Promise.all([
    jetstream(early).publish("many.7", "text"),
    jetstreamManager(early).then(({ streams }) => streams.info("many")),
  ]);
  assert.deepEqual([ack.seq, state.messages], [41, 40]);
  await again.ready();
});

scenario("after a restart consumers report their positions, whatever their filters skipped", async (fixture) => {
  const { url, server } = await fixture.server(args);
  const connection = await connect({ servers: url });
  const manager = await jetstreamManager(connection);
  await manager.streams.add({ name: "all", subjects: ["a.*"] });
  await manager.streams.add({ name: "queue", subjects: ["b.*"], retention: RetentionPolicy.Workqueue });
  await manager.streams.add({ name: "channel" });
  const consumers = [["all", "a.1"], ["queue", "b.1"], ["channel", "channel"]] as const;
  for (let i = 0; i < 6; i++) {
    for (const subject of ["a.1", "a.2", "b.1", "b.2", "channel"]) await jetstream(connection).publish(subject);
  }
  for (const [stream, filter_subject] of consumers) {
    await manager.consumers.add(stream, { durable_name: "c", ack_policy: AckPolicy.Explicit, filter_subject });
    const consumer = await jetstream(connection).consumers.get(stream, "c");
    const messages: JsMsg[] = [];
    for await (const message of await consumer.fetch({ max_messages: 4 })) messages.push(message);
    for (const i of [0, 3]) await messages[i]!.ackAck();
  }
  await connection.close();
  await server.terminate();

  const again = await connect({ servers: (await fixture.server(args)).url });
  fixture.finally(() => again.close());
  const told = await jetstreamManager(again);
  for (const [stream] of consumers) {
    const { delivered, ack_floor: floor } = await told.consumers.info(stream, "c");
    assert.deepEqual([delivered.consumer_seq, floor.consumer_seq], [4, 1], stream);
  }
});
