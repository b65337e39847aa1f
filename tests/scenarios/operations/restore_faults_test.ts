/** `backup` and `restore` of streams under load, and with a command that is killed. */
import assert from "node:assert/strict";
import { adminClientOf } from "../../support/admin_client.ts";
import { ApiClient, describeStreams } from "../../support/jetstream/backup_samples.ts";
import { infosOf, largeBackup, LOAD_BEGUN } from "../../support/jetstream/large_backup.ts";
import { scenario } from "../../support/scenario.ts";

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
