/** The streams of a cluster node whose store is started standalone, or exported for the Go server. */
import assert from "node:assert/strict";
import { order } from "../../support/admin_client.ts";
import { ApiClient, continueSamples, describeStreams, fillSamples } from "../../support/jetstream/backup_samples.ts";
import { type Scenario, scenario } from "../../support/scenario.ts";

/** Far below what the streams hold. */
const LIMITS = ["-max_msgs", "2"];

/** Runs a cluster of one node with the sample streams, and stops it. */
async function stoppedNode(fixture: Scenario, ...more: string[]) {
  const standalone = ["-js", "-store", "file", "-dir", `${fixture.folder}/store`, ...LIMITS, ...more];
  const place = [...standalone, "-cluster_log_path", `${fixture.folder}/log`];
  const clustered = [...place, "-clustered", "-cluster_node_id", "a", "-cluster_bootstrap"];
  const { server, url } = await fixture.server(clustered);
  await server.leads();
  const expected = await ApiClient.use(url, async (client) => {
    await fillSamples(client, 1);
    return await describeStreams(client);
  });
  await server.terminate();
  return { place, clustered, expected };
}

const describe = (url: string) => ApiClient.use(url, describeStreams);

scenario("an encrypted node that is started standalone keeps its streams and consumers", async (fixture) => {
  const { place, clustered, expected } = await stoppedNode(fixture, "-encrypt", "-encryption_key", "secret");
  for (const args of [place, clustered]) {
    const { server, url } = await fixture.server(args);
    if (args === clustered) await server.leads();
    assert.deepEqual(await describe(url), expected);
    await server.kill();
  }
  const { server, url } = await fixture.server(place);
  assert.deepEqual(await describe(url), expected);
  await ApiClient.use(url, continueSamples);
  const changed = await describe(url);
  await server.terminate();

  const refused = fixture.launch(["-p", "-1", "-cluster_force_members", "a", ...clustered]);
  assert.equal(await refused.exit(), 1);
  assert.match(refused.tail(), /streams that were written while it ran without -clustered/);
  assert.deepEqual(await describe((await fixture.server(place)).url), changed);
});

scenario("export-go needs the operator's choice before limits can delete a stream's messages", async (fixture) => {
  const { clustered } = await stoppedNode(fixture);
  const refused = await order(["export-go", ...clustered]);
  assert.equal(refused.code, 1);
  assert.match(refused.errors, /stream "jobs" \(channel \$JS\.jobs\): max_msgs/);
  assert.match(refused.errors, /stream "single" \(channel single\): max_msgs/);
  assert.doesNotMatch(refused.errors, /OBJ_files|unused/);
  const exported = await order(["export-go", "--discard-streams", ...clustered]);
  assert.equal(exported.code, 0, exported.errors);
  assert.match(exported.output, /is a Go server's now: node a/);
});
