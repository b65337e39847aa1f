/** `restore` of streams into three nodes, of which the leader is killed. */
import assert from "node:assert/strict";
import { adminClientOf } from "../support/admin_client.ts";
import { ApiClient } from "../support/jetstream/backup_samples.ts";
import { eventually } from "../support/deadline.ts";
import { JetStreamHosts } from "../support/processes/jetstream_hosts.ts";
import { infosOf, largeBackup, LOAD_BEGUN } from "../support/jetstream/large_backup.ts";
import { scenario } from "../support/scenario.ts";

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
