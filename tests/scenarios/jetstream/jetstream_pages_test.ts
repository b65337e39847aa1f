/** JetStream on the monitoring pages. */
import assert from "node:assert/strict";
import { AckPolicy, jetstream, jetstreamManager, RetentionPolicy } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { TEST_TIMEOUT } from "../../support/deadline.ts";
import { scenario } from "../../support/scenario.ts";

scenario("/jsz reports streams and consumers in the requested detail", async (fixture) => {
  const { url, server } = await fixture.server(["-js", "-m", "-1"]);
  const base = await server.monitorUrl();
  const get = async (query = "") => await (await fetch(`${base}/jsz${query}`)).json();
  const nc = await connect({ servers: url });
  fixture.finally(() => nc.close());
  const manager = await jetstreamManager(nc);
  await manager.streams.add({ name: "orders", subjects: ["orders.new"] });
  for (const text of ["1", "2"]) await jetstream(nc).publish("orders.new", text);
  await manager.consumers.add("orders", { durable_name: "w", ack_policy: AckPolicy.Explicit });
  const sums = await get();
  assert.deepEqual([sums.streams, sums.consumers, sums.messages, sums.accounts], [1, 1, 2, 1]);
  assert.ok(sums.bytes > 0 && sums.api.total >= 2 && sums.disabled === undefined);
  assert.equal(sums.account_details, undefined);
  const [account] = (await get("?accounts=1")).account_details;
  assert.deepEqual([account.name, account.storage, account.stream_detail], ["$G", sums.bytes, undefined]);
  const [stream] = (await get("?streams=true")).account_details[0].stream_detail;
  assert.deepEqual([stream.name, stream.state.last_seq, stream.config, stream.consumer_detail], [
    "orders",
    2,
    undefined,
    undefined,
  ]);
  assert.deepEqual(
    stream.cluster,
    { leader: nc.info!.server_name },
    "tools look for it where there is no cluster, too",
  );
  const [detailed] = (await get("?consumers=1&config=1")).account_details[0].stream_detail;
  assert.deepEqual(detailed.config.subjects, ["orders.new"]);
  assert.deepEqual(
    detailed.consumer_detail.map((each: { name: string; num_pending: number }) => {
      return [each.name, each.num_pending];
    }),
    [["w", 2]],
  );
  assert.equal((await get("?acc=other&streams=1")).account_details, undefined);
  assert.equal((await fetch(`${base}/jsz?streams=x`)).status, 400);
  const rows = async (list: string) => (await (await fetch(`${base}/streaming/statusz?list=${list}`)).json()).rows;
  assert.equal((await rows("channels"))[0].stream, "orders");
  assert.equal((await rows("subscriptions"))[0].consumer, "w");
  assert.match(await (await fetch(`${base}/jsz?callback=show`)).text(), /^show\(\{/);
  const { jetstream: shown } = await (await fetch(`${base}/varz`)).json();
  assert.deepEqual([shown.stats.storage, shown.stats.accounts], [sums.bytes, 1]);
  const { account_detail: detail } = await (await fetch(`${base}/accountz?acc=$G`)).json();
  assert.equal(detail.jetstream_enabled, true);
});

scenario("a consumer's backlog excludes messages that are for others", async (fixture) => {
  const { url, server } = await fixture.server(["-js", "-m", "-1"]);
  const base = await server.monitorUrl();
  const nc = await connect({ servers: url });
  fixture.finally(() => nc.close());
  const manager = await jetstreamManager(nc);
  await manager.streams.add({ name: "queue", subjects: ["q.*"], retention: RetentionPolicy.Workqueue });
  await manager.streams.add({ name: "channel" });
  const adding = [["queue", "mine", "q.1"], ["queue", "other", "q.2"], ["channel", "none", "elsewhere"]] as const;
  for (const [stream, durable_name, filter_subject] of adding) {
    await manager.consumers.add(stream, { durable_name, ack_policy: AckPolicy.Explicit, filter_subject });
  }
  for (const subject of ["q.2", "q.2", "q.1", "q.2", "channel"]) await jetstream(nc).publish(subject);
  const other = await jetstream(nc).consumers.get("queue", "other");
  for (let i = 0; i < 2; i++) await (await other.next())!.ackAck();
  const { subscriptions } = await (await fetch(`${base}/streaming/subsz`)).json();
  const told = subscriptions.map((
    { channel, condition: { state, undelivered } }: Listed,
  ) => [channel, state, undelivered]);
  assert.deepEqual(told, [["$JS.queue", "unasked", 1], ["$JS.queue", "unasked", 1], ["channel", "idle", 0]]);
  const { rows } = await (await fetch(`${base}/streaming/statusz?list=subscriptions`)).json();
  const since = (name: string) => rows.find(({ consumer }: { consumer: string }) => consumer === name).since;
  const timeOf = async (seq: number) => (await manager.streams.getMessage("queue", { seq }))!.time.getTime();
  assert.deepEqual([since("mine"), since("other")], [await timeOf(3), await timeOf(4)]);
  const metrics = await (await fetch(`${base}/metrics`)).text();
  const valuesOf = (name: string) =>
    Object.fromEntries(
      [...metrics.matchAll(new RegExp(`^${name}\\{.*durable_name="(\\w+)".* (\\d+)$`, "gm"))].map((
        [, who, value],
      ) => [who, value]),
    );
  assert.deepEqual(valuesOf("nss_durable_lag_messages"), { mine: "1", other: "1", none: "0" });
  assert.deepEqual(valuesOf("nss_durable_missed_msgs_total"), { mine: "0", other: "0", none: "0" });
});

interface Listed {
  readonly channel: string;
  readonly condition: { readonly state: string; readonly undelivered: number };
}

scenario("operators see when a consumer last got a message, and when one was last acknowledged", async (fixture) => {
  const { url } = await fixture.server(["-js"]);
  const nc = await connect({ servers: url });
  fixture.finally(() => nc.close());
  const manager = await jetstreamManager(nc);
  await manager.streams.add({ name: "orders" });
  await manager.consumers.add("orders", { durable_name: "w", ack_policy: AckPolicy.Explicit });
  const times = async () => {
    const reply = await nc.request("$JS.API.CONSUMER.INFO.orders.w", "", { timeout: TEST_TIMEOUT });
    const { delivered, ack_floor: floor, ts } = reply.json<Told>();
    // Compared as dates, because the texts omit trailing zeros.
    return [delivered, floor].map(({ last_active: at }) =>
      at === undefined ? "never" : Date.parse(at) <= Date.parse(ts) ? "before" : "later"
    );
  };
  assert.deepEqual(await times(), ["never", "never"]);
  await jetstream(nc).publish("orders", "1");
  const message = await (await jetstream(nc).consumers.get("orders", "w")).next();
  assert.deepEqual(await times(), ["before", "never"]);
  assert.ok(await message!.ackAck());
  assert.deepEqual(await times(), ["before", "before"]);
});

interface Told {
  readonly delivered: { readonly last_active?: string };
  readonly ack_floor: { readonly last_active?: string };
  readonly ts: string;
}
