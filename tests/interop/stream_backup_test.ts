/**
 * Backups travel between real nats-servers and this server through the `nats` tool, and `jetstream copy` takes the same streams
 * back. `OBJECT_BYTES` sets the size of the sample object.
 */
import assert from "node:assert/strict";
import { setTimeout as delay } from "node:timers/promises";
import { order } from "../support/admin_client.ts";
import { ApiClient, continueSamples, describeStreams, fillSamples } from "../support/jetstream/backup_samples.ts";
import { JetStreamServer, jetStreamServers } from "../support/processes/jetstream_server.ts";
import { findProgram } from "../support/processes/programs.ts";
import { scenario } from "../support/scenario.ts";

const tool = findProgram("nats", { variable: "NATS_CLI" });
const objectBytes = Number(Deno.env.get("OBJECT_BYTES") ?? 10_000_000);
const STORE = ["-js", "-sd", "store"];

async function nats(url: string, ...args: string[]): Promise<void> {
  const command = new Deno.Command(tool!, {
    args: ["--no-context", "-s", url, "--timeout", "30s", ...args],
    signal: AbortSignal.timeout(120_000),
  });
  const { success, stdout, stderr } = await command.output();
  assert.ok(success, [stdout, stderr].map((each) => new TextDecoder().decode(each.slice(-1_000))).join("\n"));
}

const describe = (url: string) => ApiClient.use(url, describeStreams);

for (const [release, path] of Object.entries(jetStreamServers)) {
  scenario(`${release}: an account's backup is restored here, and one from here is restored there`, async (fixture) => {
    const origin = await JetStreamServer.start(fixture, path);
    await ApiClient.use(origin.url, (client) => fillSamples(client, objectBytes));
    const expected = await describe(origin.url);
    await nats(origin.url, "account", "backup", "--force", `${fixture.folder}/theirs`);
    const first = await fixture.server(STORE);
    await nats(first.url, "account", "restore", `${fixture.folder}/theirs`);
    assert.deepEqual(await describe(first.url), expected);
    await first.server.kill();
    const { url } = await fixture.server(STORE);
    assert.deepEqual(await describe(url), expected);

    await nats(url, "account", "backup", "--force", "--check", `${fixture.folder}/ours`);
    const back = await JetStreamServer.start(fixture, path, "", { folder: "back" });
    await nats(back.url, "account", "restore", `${fixture.folder}/ours`);
    assert.deepEqual(await describe(back.url), expected);
    await back.stop();
    await back.restart();
    assert.deepEqual(await describe(back.url), expected);
    for (const each of [url, back.url]) await ApiClient.use(each, continueSamples);
  }, { ignore: tool === undefined });

  scenario(`${release}: jetstream copy takes every kind of stream, and says what it leaves out`, async (fixture) => {
    const { url } = await fixture.server(STORE);
    const target = await JetStreamServer.start(fixture, path);
    const run = (...args: string[]) => order(["jetstream", ...args, "--to", target.url, "-nats_server", url]);
    await ApiClient.use(url, (client) => fillSamples(client, objectBytes));
    const copied = await run("copy", "--once", "--whole");
    assert.equal(copied.code, 0, copied.errors);
    assert.deepEqual(await describe(target.url), await describe(url));
    const verified = await run("verify", "--whole");
    assert.equal(verified.code, 0, verified.output);
    await ApiClient.use(target.url, continueSamples);
    const repeated = await run("copy", "--once", "--whole");
    assert.deepEqual([repeated.code, repeated.errors], [0, ""]);

    await ApiClient.use(url, async (client) => {
      await client.request("jobs.late", "");
      await client.create("memory", { subjects: ["memory.*"], storage: "memory" });
      await client.request("memory.a", "kept");
      await client.create("shared", { subjects: ["shared.one"] });
      await client.consumer("shared", "reader");
      await client.request("shared.one", "", { Trace: "1" });
    });
    const { code, errors } = await run("copy", "--once", "jobs", "$JS.memory", "shared.one");
    assert.equal(code, 1);
    assert.match(errors, /stream "jobs" is not copied: .* lacks the messages after 10/);
    assert.match(errors, /channel shared.one is copied without its consumers reader/);
    assert.match(errors, /channel shared.one is copied without the headers/);
    assert.equal(await target.countIn("memory"), 1);
    assert.match((await run("verify", "jobs")).output, /the copy lacks message 11/);
  });

  scenario(`${release}: jetstream copy says if the target drops a message that never expires`, async (fixture) => {
    const { url } = await fixture.server(STORE);
    const target = await JetStreamServer.start(fixture, path);
    await ApiClient.use(url, async (client) => {
      await client.create("aged", { subjects: ["aged.*"], allow_msg_ttl: true, max_age: 2e8, duplicate_window: 1e8 });
      await client.request("aged.a", "", { "Nats-TTL": "never" });
    });
    await delay(1_500);
    const { errors } = await order(["jetstream", "copy", "--once", "--whole", "--to", target.url, "-nats_server", url]);
    assert.equal(/lacks its old messages with the TTL never/.test(errors), await target.countIn("aged") === 0);
  }, { ignore: release === "installed" });
}
