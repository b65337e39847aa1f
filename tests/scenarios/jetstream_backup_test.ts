/** Streams and consumers are restored from a backup. */
import assert from "node:assert/strict";
import { AckPolicy, jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { takeAll } from "../support/jetstream_restart.ts";
import { adminClientOf, order } from "../support/admin_client.ts";
import { scenario } from "../support/scenario.ts";

scenario(
  "a backup brings streams back with their subjects, numbers and consumers, also over a restart",
  async (fixture) => {
    const { url } = await fixture.server(["-js"]);
    const nc = await connect({ servers: url });
    fixture.finally(() => nc.close());
    const { streams, consumers } = await jetstreamManager(nc);
    const js = jetstream(nc);
    await streams.add({ name: "many", subjects: ["many.*"], max_msgs_per_subject: 2 });
    await streams.add({ name: "one" });
    for (const name of ["many", "one"]) {
      await consumers.add(name, { durable_name: "w", ack_policy: AckPolicy.Explicit, max_deliver: 7 });
    }
    for (const subject of ["a", "b", "a", "a"]) await js.publish(`many.${subject}`, subject);
    for (let i = 1; i <= 3; i++) await js.publish("one", String(i));
    for (const name of ["many", "one"]) {
      const [first] = await takeAll(
        await (await js.consumers.get(name, "w")).fetch({ max_messages: 2, expires: 60_000 }),
      );
      await first!.ackAck();
    }
    const file = `${fixture.folder}/copy`;
    await adminClientOf(url)("backup", file);

    const args = ["-js", "-sd", "other"];
    const look = async (url: string) => {
      const connection = await connect({ servers: url });
      const manager = await jetstreamManager(connection);
      const { state } = await manager.streams.info("many", { subjects_filter: ">" });
      const infos = await Promise.all(["many", "one"].map((name) => manager.consumers.info(name, "w")));
      await connection.close();
      return {
        subjects: state.subjects,
        sequences: [state.first_seq, state.last_seq, state.messages],
        consumers: infos.map((
          { config, num_pending, num_ack_pending },
        ) => [config.max_deliver, num_pending, num_ack_pending]),
      };
    };
    const before = await look(url);
    assert.deepEqual([before.subjects, before.sequences], [{ "many.a": 2, "many.b": 1 }, [2, 4, 3]]);
    const other = await fixture.server(args);
    const renamed = await order(["restore", file, "--as", "copy.*", "-nats_server", other.url]);
    assert.match(renamed.errors, /stream "?many"? cannot be restored under another name/);
    await adminClientOf(other.url)("restore", file);
    assert.deepEqual(await look(other.url), before);
    await other.server.kill();
    const again = await fixture.server(args);
    assert.deepEqual(await look(again.url), before);
  },
);
