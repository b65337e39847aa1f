/**
 * Partitions of one cluster id served by this server and the Go server. Skipped where the Go server is not installed.
 */
import assert from "node:assert/strict";
import { order } from "../support/admin_client.ts";
import { findGoStreamingServer } from "../support/processes/programs.ts";
import { type Scenario, scenario } from "../support/scenario.ts";
import type { ServerProcess } from "../support/processes/server_process.ts";

const reference = findGoStreamingServer();
const ignore = reference === undefined;

let files = 0;

function partition(fixture: Scenario, url: string, channels: string[], command?: string[]): ServerProcess {
  const file = `partition-${files++}.conf`;
  const list = channels.map((name) => `"${name}": {}`).join("\n");
  const config = `streaming {\n partitioning: true\n store_limits { channels {\n${list}\n} }\n}\n`;
  Deno.writeTextFileSync(`${fixture.folder}/${file}`, config);
  return fixture.launch(["-c", file, "-nats_server", url], command === undefined ? {} : { command });
}

for (
  const [name, theirs, ours] of [["the Go server", [reference!], undefined], ["this server", undefined, [
    reference!,
  ]]] as const
) {
  scenario(
    `a partition beside one of ${name}: a conflict is refused, disjoint sets serve one client`,
    async (fixture) => {
      const { url } = await fixture.server(["-cid", "carrier"]);
      await partition(fixture, url, ["foo.*", "bar"], theirs?.slice()).ready();
      const refused = partition(fixture, url, ["baz", "foo.bar"], ours?.slice());
      assert.equal(await refused.exit(), 1);
      assert.match(refused.tail(), /channel "foo\.bar" causes conflict with channels on server "\w{22}"/);
      await partition(fixture, url, ["baz", "foo"], ours?.slice()).ready();
      const client = await fixture.client(url, "me");
      for (const channel of ["foo.x", "bar", "baz", "foo"]) {
        await client.publish(channel, channel);
        const subscription = await client.subscribe(channel, { start: "first" });
        assert.equal((await subscription.next()).text, channel);
      }
    },
    { ignore },
  );
}

scenario(
  "next to the Go server, which has no admin commands, a backup reports that and a listing continues",
  async (fixture) => {
    const { url } = await fixture.server(["-cid", "carrier"]);
    const start = (channel: string, command?: string[]) => partition(fixture, url, [channel], command).ready();
    const older = await start("foo", [reference!]);
    const ours = await start("bar");
    const newer = await start("baz", [reference!]);
    const client = await fixture.client(url, "me");
    for (const channel of ["foo", "bar", "baz"]) await client.publish(channel, channel);
    const listed = await order(["channel", "ls", "--json", "-nats_server", url]);
    assert.deepEqual(listed.json.map(({ name }: { name: string }) => name), ["bar"]);
    assert.match(listed.errors, /with unknown channels does not accept admin commands: it is a Go server/);
    assert.match(listed.errors, /with the channels baz does not accept admin commands: it is a Go server/);
    const file = `${fixture.folder}/backup`;
    const refused = await order(["backup", file, "-nats_server", url]);
    const [, ids] = /--without ([\w,]+)\n$/.exec(refused.errors)!;
    assert.equal(refused.code, 2);
    assert.match((await order(["backup", file, "--without", ids!, "-nats_server", url])).output, /^copied: 1 channels/);
    await ours.terminate();
    for (const { lines } of [older, newer]) assert.ok(!lines.some((line) => /\[(ERR|WRN|FTL)\]/.test(line)));
  },
  { ignore },
);
