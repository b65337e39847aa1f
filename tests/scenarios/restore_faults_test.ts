/** `backup` and `restore` of streams under load, and with processes that are killed. */
import assert from "node:assert/strict";
import { adminClientOf } from "../support/admin_client.ts";
import { ApiClient, describeStreams } from "../support/backup_samples.ts";
import { eventually } from "../support/deadline.ts";
import { JetStreamHosts } from "../support/jetstream_hosts.ts";
import { type Scenario, scenario } from "../support/scenario.ts";

const HOUR = 3_600e9;
const LOAD_BEGUN = /Channel "\$JS\.big" has been created/;

/** Backs up a plain channel, an interest stream, and a stream with messages above the default `max_payload`. */
async function largeBackup(fixture: Scenario): Promise<{ file: string; streams: object }> {
  Deno.writeTextFileSync(`${fixture.folder}/large.conf`, "max_payload: 8MB");
  const { url, server } = await fixture.server(["-js", "-c", "large.conf"]);
  await (await fixture.client(url, "me")).publish("plain", "one");
  const streams = await ApiClient.use(url, async (client) => {
    await client.create("kept", { subjects: ["kept.*"], retention: "interest" });
    await client.consumer("kept", "c", { ack_wait: HOUR });
    await client.publish(3, () => "kept.a");
    await client.next("kept", "c");
    await client.ack(await client.next("kept", "c"));
    await client.create("big", { subjects: ["big.*"] });
    await client.publish(5, () => "big.a", () => "x".repeat(2_500_000));
    return await infosOf(client);
  });
  const file = `${fixture.folder}/backup`;
  await adminClientOf(url)("backup", file, "--fast");
  await server.kill();
  return { file, streams };
}

async function infosOf(client: ApiClient): Promise<object> {
  const { num_ack_pending, num_pending, delivered: { consumer_seq } } = await client.api("CONSUMER.INFO.kept.c");
  const [kept, big] = await Promise.all(["kept", "big"].map((name) => client.api(`STREAM.INFO.${name}`)));
  return { kept: kept.state, big: big.state, num_ack_pending, num_pending, consumer_seq };
}

scenario("a killed restore can be repeated at once, also on a server without -js", async (fixture) => {
  const { file, streams } = await largeBackup(fixture);
  const store = ["-store", "file", "-dir", "target"];
  const { url, server } = await fixture.server(store);
  const killed = fixture.launch(["restore", file, "-nats_server", url]);
  await server.line(LOAD_BEGUN);
  await killed.kill();
  assert.deepEqual((await adminClientOf(url)("restore", file, "--json")).json, {
    channels: 3,
    messages: 8,
    durables: 1,
  });
  await server.terminate();
  assert.deepEqual(await ApiClient.use((await fixture.server(["-js", ...store])).url, infosOf), streams);
});

scenario(
  "a restore of streams survives the kill of the leader, and another leader serves them too",
  async (fixture) => {
    const hosts = new JetStreamHosts(fixture);
    const { file, streams } = await largeBackup(fixture);
    const first = await hosts.leader();
    const url = hosts.all.find((host) => host !== first)?.url ?? "";
    const restoring = adminClientOf(url)("restore", file, "--wait", "60s");
    await first.process.line(LOAD_BEGUN);
    await first.process.kill();
    assert.match((await restoring).errors, /loading the streams again/);
    assert.deepEqual(await ApiClient.use(url, infosOf), streams);
    await adminClientOf(url)("cluster", "transfer", "--wait", "60s");
    const infos = () => ApiClient.use(url, infosOf).catch(() => undefined);
    assert.deepEqual(await eventually(infos, "the next leader's reply"), streams);
  },
);

scenario("a backup under load has every key, and every job that was not acknowledged", async (fixture) => {
  const [origin, target] = await Promise.all([fixture.server(["-js", "-sd", "a"]), fixture.server(["-js"])]);
  const [keys, value, file] = [200, "v".repeat(2_000), `${fixture.folder}/backup`];
  const acknowledged = new Set<string>();
  await ApiClient.use(origin.url, async (client) => {
    await client.create("keys", { subjects: ["keys.*"], max_msgs_per_subject: 1 });
    await client.create("jobs", { subjects: ["jobs.*"], retention: "interest" });
    await client.consumer("jobs", "c", { ack_wait: 1e9, max_ack_pending: -1 });
    await client.publish(keys, (i) => `keys.${i}`, () => value);
    await client.publish(1, () => "keys.erased", () => "top secret");
    await client.api("STREAM.MSG.DELETE.keys", { seq: keys + 1 });
    let [isDone, jobs] = [false, 0];
    const round = async () => {
      await client.publish(20, (i) => `keys.${(jobs * 7 + i) % keys}`, () => value);
      await client.publish(3, () => "jobs.a", () => String(++jobs));
      const [job] = [await client.next("jobs", "c"), await client.next("jobs", "c")];
      acknowledged.add(job.string());
      job.respond("+ACK");
    };
    await round();
    const copying = adminClientOf(origin.url)("backup", file).finally(() => isDone = true);
    while (!isDone) await round();
    await copying;
  });
  assert.doesNotMatch(Deno.readTextFileSync(file), /top secret/);
  await adminClientOf(target.url)("restore", file);
  await ApiClient.use(target.url, async (client) => {
    const { keys: restored, jobs } = await describeStreams(client);
    assert.equal(restored.count, keys);
    const delivered = new Set<string>();
    for (let i = 0; i < jobs.count; i++) {
      const job = await client.next("jobs", "c");
      delivered.add(job.string());
      await client.ack(job);
    }
    const all = Array.from({ length: jobs.last }, (_, i) => String(i + 1));
    assert.deepEqual(all.filter((job) => !delivered.has(job) && !acknowledged.has(job)), []);
    assert.equal((await client.api("STREAM.INFO.jobs")).state.messages, 0);
  });
});
