/** Streams and consumers are restored from a backup. */
import assert from "node:assert/strict";
import { AckPolicy, jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { takeAll } from "../../support/jetstream/jetstream_restart.ts";
import { adminClientOf, order } from "../../support/admin_client.ts";
import { ApiClient, continueSamples, describeStreams, fillSamples } from "../../support/jetstream/backup_samples.ts";
import { scenario } from "../../support/scenario.ts";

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

scenario("restored streams equal the originals and go on where they were, without erased text", async (fixture) => {
  const [origin, target] = await Promise.all(["a", "b"].map((folder) => fixture.server(["-js", "-sd", folder])));
  const file = `${fixture.folder}/copy`;
  const describe = async (client: ApiClient) => {
    const { delivered, ack_floor: floor, num_pending: waiting } = await client.api("CONSUMER.INFO.kept.c");
    return [await describeStreams(client), delivered.stream_seq, floor.stream_seq, waiting];
  };
  const before = await ApiClient.use(origin!.url, async (client) => {
    await fillSamples(client, 256 * 1024);
    await client.create("kept", { subjects: ["kept.*"], retention: "interest" });
    await client.consumer("kept", "c", { ack_wait: 500_000_000 });
    await client.publish(3, () => "kept.a");
    await client.publish(3, () => "single", (i) => i === 1 ? "top secret" : "plain");
    await client.api("STREAM.MSG.DELETE.single", { seq: 11 });
    await adminClientOf(origin!.url)("backup", file, "--fast");
    return await describe(client);
  });
  assert.doesNotMatch(Deno.readTextFileSync(file), /top secret/);
  await adminClientOf(target!.url)("restore", file);
  await ApiClient.use(target!.url, async (client) => {
    assert.deepEqual(await describe(client), before);
    await continueSamples(client);
  });
});

scenario("a consumer with 100,000 non-consecutive pending messages is backed up and restored", async (fixture) => {
  const [origin, target] = await Promise.all([0, 1].map(() => fixture.server(["-js"])));
  const count = 100_000;
  await ApiClient.use(origin!.url, async (client) => {
    const { connection } = client;
    await client.create("S", { subjects: ["s.*"] });
    await client.consumer("S", "c", { filter_subject: "s.0", max_ack_pending: -1, ack_wait: 3_600e9 });
    for (let i = 1; i <= 2 * count; i++) {
      if (i % 5_000 === 0) await client.request(`s.${i % 2}`, "");
      else connection.publish(`s.${i % 2}`);
    }
    const deliveries = connection.subscribe("got", { max: count, callback: () => {} });
    connection.publish("$JS.API.CONSUMER.MSG.NEXT.S.c", JSON.stringify({ batch: count }), { reply: "got" });
    await deliveries.closed;
  });
  await adminClientOf(origin!.url)("backup", `${fixture.folder}/copy`, "--fast");
  await adminClientOf(target!.url)("restore", `${fixture.folder}/copy`);
  const info = await ApiClient.use(target!.url, (client) => client.api("CONSUMER.INFO.S.c"));
  assert.deepEqual([info.num_ack_pending, info.delivered.consumer_seq, info.num_pending], [count, count, 0]);
});

scenario(
  "a restored interest stream keeps its pending and exhausted messages, and removes acknowledged ones",
  async (fixture) => {
    const [origin, target] = await Promise.all([0, 1].map(() => fixture.server(["-js"])));
    await ApiClient.use(origin!.url, async (client) => {
      await client.create("S", { subjects: ["s.*"], retention: "interest" });
      await client.consumer("S", "c", { ack_wait: 3_600e9, max_deliver: 1 });
      await client.publish(4, () => "s.a");
      await client.next("S", "c");
      await client.ack(await client.next("S", "c"), "-NAK");
      await client.ack(await client.next("S", "c"));
    });
    await adminClientOf(origin!.url)("backup", `${fixture.folder}/copy`);
    await adminClientOf(target!.url)("restore", `${fixture.folder}/copy`);
    await ApiClient.use(target!.url, async (client) => {
      const next = await client.next("S", "c");
      assert.equal(next.string(), "m3");
      await client.ack(next);
      const { state } = await client.api("STREAM.INFO.S", { deleted_details: true });
      assert.deepEqual([state.messages, state.first_seq, state.deleted], [2, 1, [3, 4]]);
    });
  },
);

scenario(
  "a restored schedule goes on firing, and STAN clients resume the durables of a restored stream",
  async (fixture) => {
    const [origin, target] = await Promise.all([fixture.server(["-js"]), fixture.server(["-js"])]);
    const stan = await fixture.client(origin.url, "me");
    await ApiClient.use(origin.url, async (client) => {
      await client.create("timed", { subjects: ["timed.*"], allow_msg_schedules: true });
      await client.consumer("timed", "c", { filter_subject: "timed.out" });
      await client.request("timed.in", "tick", { "Nats-Schedule": "@every 1s", "Nats-Schedule-Target": "timed.out" });
      await client.create("shared", { subjects: ["shared"] });
      await client.consumer("shared", "d", { ack_wait: 3_600e9 });
      await client.publish(3, () => "shared");
      await client.ack(await client.next("shared", "d"));
      await (await stan.subscribe("shared", { durable: "own", start: { sequence: 3 }, manualAcks: true })).take(1);
    });
    await adminClientOf(origin.url)("backup", `${fixture.folder}/copy`, "--fast");
    await adminClientOf(target.url)("restore", `${fixture.folder}/copy`);
    const names = (url: string) =>
      ApiClient.use(url, async (client) => (await client.api("CONSUMER.NAMES.shared")).consumers);
    assert.deepEqual(await names(target.url), await names(origin.url));
    const resumed = await fixture.client(target.url, "me");
    for (const [options, sequence] of [[{ durable: "own" }, 3], [{ durable: "d", queue: "d" }, 2]] as const) {
      assert.equal((await (await resumed.subscribe("shared", options)).take(1))[0]?.sequence, sequence);
    }
    await ApiClient.use(target.url, async (client) => {
      const { state: { last_seq: last } } = await client.api("STREAM.INFO.timed");
      for (let sequence = 2; sequence <= last + 1; sequence++) {
        assert.equal((await client.next("timed", "c")).string(), "tick");
      }
    });
  },
);

scenario("a restored schedule does not repeat its last occurrence after a restart", async (fixture) => {
  const store = ["-js", "-sd", "target"];
  const [origin, target] = await Promise.all([fixture.server(["-js"]), fixture.server(store)]);
  const schedule = (pattern: string) => ({ "Nats-Schedule": pattern, "Nats-Schedule-Target": "timed.out" });
  await ApiClient.use(origin.url, async (client) => {
    await client.create("timed", { subjects: ["timed.*"], allow_msg_schedules: true });
    await client.consumer("timed", "c", { filter_subject: "timed.out" });
    const soon = new Date(Date.now() + 2_000);
    const daily = `${soon.getUTCSeconds()} ${soon.getUTCMinutes()} ${soon.getUTCHours()} * * *`;
    await client.request("timed.daily", "daily", schedule(daily));
    await client.ack(await client.next("timed", "c"));
  });
  await adminClientOf(origin.url)("backup", `${fixture.folder}/copy`, "--fast");
  await adminClientOf(target.url)("restore", `${fixture.folder}/copy`);
  await target.server.terminate();
  await ApiClient.use((await fixture.server(store)).url, async (client) => {
    await client.request("timed.once", "once", schedule(`@at ${new Date().toISOString()}`));
    assert.equal((await client.next("timed", "c")).string(), "once");
  });
});
