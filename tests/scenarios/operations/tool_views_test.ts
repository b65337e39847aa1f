/** What the tools of nats-server see, on both kinds of stream. */
import assert from "node:assert/strict";
import { certificatePath } from "../../support/certificates.ts";
import { eventually } from "../../support/deadline.ts";
import { siteTest } from "../../support/mqtt/mqtt_site.ts";
import { scenario } from "../../support/scenario.ts";
import { serverInProcess } from "../../support/server_in_process.ts";
import { Tenant } from "../accounts/support.ts";
import { ask, order, payloadsOf } from "./edge_site.ts";

const SETTINGS = {
  ...{ description: "d", retention: "interest", max_consumers: 2, max_msgs: 2, max_bytes: 70, max_age: 3.6e12 },
  ...{
    max_msgs_per_subject: 2,
    max_msg_size: 1,
    discard: "new",
    storage: "memory",
    duplicate_window: 1e9,
    first_seq: 7,
  },
  ...{
    compression: "s2",
    allow_direct: true,
    deny_delete: true,
    deny_purge: true,
    allow_rollup_hdrs: true,
    sealed: true,
  },
  ...{ allow_msg_ttl: true, subject_delete_marker_ttl: 6e10, allow_msg_counter: true, allow_atomic: true },
  ...{ allow_msg_schedules: true, allow_batched: true, persist_mode: "async", metadata: { a: "b" }, num_replicas: 1 },
  ...{ republish: { src: ">", dest: "out.>" }, subject_transform: { src: ">", dest: "in.>" } },
  consumer_limits: { max_ack_pending: 3 },
};

siteTest("each setting has the same effect on a literal subject as on a wildcard", {}, async ({ nodes: [node] }) => {
  const api = (verb: string, body: object | string = "") => ask(node!, `$JS.API.STREAM.${verb}.S`, body);
  const history = async (subject: string, created: object, updated: object) => {
    const config = { name: "S", subjects: [subject] };
    const replies = [await api("CREATE", { ...config, ...created })];
    if (replies[0].error !== undefined) return replies;
    replies.push(await ask(node!, "s.a", "x"), await api("UPDATE", { ...config, ...updated }));
    for (const payload of ["x", "yy", "z"]) replies.push(await ask(node!, "s.a", payload));
    replies.push(await api("INFO"), await api("MSG.DELETE", { seq: 3 }), await api("PURGE"), await api("DELETE"));
    return JSON.parse(
      JSON.stringify(replies, (key, value) => /^(subjects|created|(\w+_)?ts)$/.test(key) ? undefined : value),
    );
  };
  for (const [key, value] of Object.entries(SETTINGS)) {
    for (const created of [{}, { [key]: value }]) {
      assert.deepEqual([key, await history("s.a", created, { [key]: value })], [
        key,
        await history("s.*", created, { [key]: value }),
      ]);
    }
  }
});

siteTest("the metric counts what limits remove from both kinds of stream", {}, async ({ nodes: [node] }) => {
  for (const [name, subject] of [["a", "a.x"], ["b", "b.*"]]) {
    await ask(node!, `$JS.API.STREAM.CREATE.${name}`, { name, subjects: [subject], max_msgs: 2 });
    for (let i = 0; i < 5; i++) await ask(node!, `${name}.x`);
  }
  assert.equal(await node!.metric('nss_server_removed_msgs_total{reason="max_msgs"'), 6);
});

siteTest("a source repeats nothing after a crash that outlasts its max_age", {}, async (site) => {
  const node = site.nodes[0]!;
  await ask(node, "$JS.API.STREAM.CREATE.O", { name: "O", subjects: ["orders.*"] });
  await ask(node, "$JS.API.STREAM.CREATE.ALL", { name: "ALL", sources: [{ name: "O" }], max_age: 6e10 });
  await order(node, "abc");
  await site.until(async () => await payloadsOf(node, "ALL") === "abc");
  node.kill();
  await site.sleep(120_000);
  await node.restart();
  assert.equal(await payloadsOf(node, "ALL"), "");
  await order(node, "d");
  await site.sleep(15_000);
  assert.equal(await payloadsOf(node, "ALL"), "d");
});

scenario("a message of max_payload on a literal subject also reaches a STAN client", async (fixture) => {
  const { server: { url } } = await serverInProcess(fixture, "max_payload: 4096");
  const user = await Tenant.connect(fixture, url, {});
  await user.addStream("S", { subjects: ["chunks"] });
  assert.equal((await user.request("chunks", "x".repeat(4_096))).seq, 1);
  const subscription = await (await fixture.client(url, "me")).subscribe("chunks", { start: "first" });
  assert.equal((await subscription.next()).text.length, 4_096);
});

scenario("pages and advisories name what they name on nats-server", async (fixture) => {
  const tls = `tls { cert_file: "${certificatePath("expired.pem")}", key_file: "${certificatePath("odd.key")}" }`;
  const { server } = await serverInProcess(
    fixture,
    `authorization { user: ops, password: p }, websocket { listen: "127.0.0.1:-1", ${tls} }`,
  );
  const page = async (path: string, query = "") =>
    JSON.parse((await server.page(path, new URLSearchParams(query)))!.body);
  const user = await Tenant.connect(fixture, server.url, "ops");
  await user.addStream("S", { allow_msg_counter: true });
  const { connections, websocket } = await page("/varz");
  assert.deepEqual([(await page("/connz")).total, connections], [1, 1]);
  assert.equal(Date.parse(websocket.tls_cert_not_after), Date.parse("2021-01-01"));
  const [{ config }] = (await page("/jsz", "streams=1&config=1")).account_details[0].stream_detail;
  assert.equal(config.metadata["_nats.req.level"], "2");
  const created = user.connection.subscribe("$JS.EVENT.ADVISORY.STREAM.SNAPSHOT_CREATE.S", { max: 1 });
  await user.api("STREAM.SNAPSHOT.S", { deliver_subject: "_INBOX.backup" });
  assert.match((await Array.fromAsync(created))[0]!.string(), /"user":"ops"/);
  const seen = await user.spy();
  await user.api("STREAM.INFO.S");
  assert.match(
    await eventually(() => seen.find((each) => each.includes("api_audit")), "the audit"),
    /"server":"N\w{55}"/,
  );
});
