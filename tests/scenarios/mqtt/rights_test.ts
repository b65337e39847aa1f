/** Changed permissions apply to sessions whose client is away, and no client sets what the server vouches for. */
import assert from "node:assert/strict";
import { type MqttSite, siteTest } from "../../support/mqtt/mqtt_site.ts";
import { PERSISTENT } from "../../support/mqtt/mqtt_wire.ts";

const as = (username: string, more: object = {}) => ({ username, password: username, ...more });
/** Without `rights` the user `junior` does not exist. */
const users = (rights?: string) => ({
  config: `authorization { users: [{ user: senior, password: senior }
    ${rights === undefined ? "" : `{ user: junior, password: junior, permissions: { ${rights} } }`}
  ] }`,
});
const FREE = 'publish: ">"';
const NO_VIP = 'publish: { deny: "jobs.vip" }, subscribe: { deny: "jobs.vip" }';
const JOBS = ["jobs/vip 1", "jobs/vip 2", "jobs/vip 3", "jobs/vip 4"];

async function reloadAll(site: MqttSite, rights?: string): Promise<void> {
  for (const node of site.nodes) if (node.isUp) await node.reload(users(rights));
}

async function joinAndLeave(site: MqttSite, name: string): Promise<void> {
  const worker = await site.connect(name, as(name, PERSISTENT));
  await worker.subscribe("$share/g/jobs/+", 2);
  await worker.disconnect();
}

async function publishJobs(site: MqttSite, jobs: string, qos: 1 | 2 = 1): Promise<void> {
  const publisher = await site.connect("publisher", as("senior"));
  for (const job of jobs) assert.equal(await publisher.publish("jobs/vip", job, qos), 0);
}

const jobsOf = async (site: MqttSite, name: string) =>
  (await (await site.connect(name, as(name, PERSISTENT))).drain()).sort();

for (const [what, rights, qos] of [["permission", NO_VIP, 1], ["user", undefined, 2]] as const) {
  siteTest(`an absent member that loses its ${what} leaves its share to another`, users(FREE), async (site) => {
    for (const name of ["junior", "senior"]) await joinAndLeave(site, name);
    await publishJobs(site, "12", qos);
    await reloadAll(site, rights);
    await publishJobs(site, "34", qos);
    await site.sleep(2_000);
    assert.equal(await site.nodes[0]!.metric("nss_mqtt_queued_messages"), 4);
    await site.nodes[0]!.restart();
    assert.deepEqual(await jobsOf(site, "senior"), JOBS);
    await reloadAll(site, FREE);
    assert.deepEqual(await jobsOf(site, "junior"), []);
  });

  siteTest(`the share of a member without the ${what} goes to one that joins later`, users(FREE), async (site) => {
    await joinAndLeave(site, "junior");
    await publishJobs(site, "1234", qos);
    await reloadAll(site, rights);
    await site.sleep(3_000);
    await joinAndLeave(site, "senior");
    await site.sleep(3_000);
    assert.deepEqual(await jobsOf(site, "senior"), JOBS);
  });

  for (const delay of [30, 0]) {
    siteTest(`a restart without the ${what} cancels a will with delay ${delay}`, users(FREE), async (site) => {
      const will = { topic: "jobs/vip", payload: "x", retain: true, properties: { willDelayInterval: delay } };
      await site.connect("a", as("junior", { ...PERSISTENT, will }));
      await site.connect("b", as("senior", { ...PERSISTENT, will: { ...will, topic: "jobs/kept" } }));
      site.options = users(rights);
      await site.nodes[0]!.restart();
      await site.sleep(60_000);
      const witness = await site.connect("witness", as("senior"));
      await witness.subscribe("#");
      assert.deepEqual(await witness.drain(), ["jobs/kept x"]);
    });
  }
}

siteTest("a reload cancels a delayed will for good", users(FREE), async (site) => {
  const witness = await site.connect("witness", as("senior", { keepalive: 0 }));
  await witness.subscribe("#");
  const will = { topic: "jobs/vip", payload: "x", properties: { willDelayInterval: 30 } };
  (await site.connect("a", as("junior", { ...PERSISTENT, will }))).drop();
  for (const rights of [NO_VIP, FREE]) {
    await site.sleep(2_000);
    await reloadAll(site, rights);
  }
  await site.sleep(60_000);
  assert.deepEqual(await witness.drain(), []);
});

siteTest("an absent member that gains a permission gets the messages", users(NO_VIP), async (site) => {
  await joinAndLeave(site, "junior");
  await reloadAll(site, FREE);
  await publishJobs(site, "1234");
  assert.deepEqual(await jobsOf(site, "junior"), JOBS);
});

siteTest("a member's node passes on what the leader still permits", { ...users(FREE), nodes: 3 }, async (site) => {
  for (const name of ["junior", "senior"]) await joinAndLeave(site, name);
  await publishJobs(site, "1234", 2);
  const follower = site.followers[0]!;
  await follower.reload(users(NO_VIP));
  assert.deepEqual(await (await follower.connect("junior", as("junior", PERSISTENT))).drain(), []);
  await site.sleep(1_000);
  await site.leader!.restart();
  assert.deepEqual(await jobsOf(site, "senior"), JOBS);
});

siteTest("messages that a session may not read do not fill its queue", {
  ...users(NO_VIP),
  mqtt: "max_queued_messages: 2",
}, async (site) => {
  const junior = await site.connect("junior", as("junior", PERSISTENT));
  await junior.subscribe("#");
  await junior.disconnect();
  await publishJobs(site, "1234");
  await (await site.connect("other", as("senior"))).publish("jobs/plain", "5");
  assert.deepEqual(await jobsOf(site, "junior"), ["jobs/plain 5"]);
});

siteTest("a subscriber that would not get a request is no responder", users(NO_VIP), async (site) => {
  await (await site.connect("a", as("junior"))).subscribe("#");
  const nats = await site.nodes[0]!.nats({ user: "senior", pass: "senior", no_responders: true });
  await nats.subscribe("$reply");
  for (const subject of ["jobs.plain", "jobs.vip", "$hidden"]) await nats.publish(subject, "?", { reply: "$reply" });
  assert.deepEqual(nats.messages.map(({ headers }) => headers.includes("503")), [true, true]);
});

siteTest("Nats-Request-Info of a client reaches no MQTT subscriber: live, retained or as a will", {}, async (site) => {
  const properties = { userProperties: { "a": "1", "Nats-Request-Info": "{}", " nats-request-info": "{}", "b": "2" } };
  const subscriber = await site.connect("subscriber");
  await subscriber.subscribe("#");
  const forger = await site.connect("forger", { will: { topic: "will", payload: "x", properties } });
  await forger.publish("live", "x", 1, { retain: true, properties });
  forger.drop();
  await subscriber.subscribe("live");
  for (let i = 0; i < 3; i++) {
    assert.deepEqual({ ...(await subscriber.receive()).properties?.userProperties }, { a: "1", b: "2" });
  }
});

siteTest("a response topic gets one ack for each of the client's own publishes", {}, async (site) => {
  const [nats, device] = [await site.leader!.nats(), await site.connect("device")];
  await nats.publish("$JS.API.STREAM.CREATE.S", '{"name":"S","subjects":["s.*"]}', { reply: "_INBOX.a" });
  await site.sleep(100);
  await device.subscribe("acks");
  for (let i = 0; i < 2; i++) await device.publish("s/a", "x", 0, { properties: { responseTopic: "acks" } });
  await site.sleep(100);
  await nats.publish("s.a", "x", { reply: "acks" });
  await site.sleep(100);
  assert.equal((await device.drain()).length, 2);
});
