/** Requests that this server handles in steps or in bulk leave the same messages as on a real nats-server. */
import assert from "node:assert/strict";
import { ApiClient } from "../support/jetstream/backup_samples.ts";
import { eventually } from "../support/deadline.ts";
import { JetStreamServer } from "../support/processes/jetstream_server.ts";
import { newerNatsServers } from "../support/processes/nats_server.ts";
import { scenario } from "../support/scenario.ts";

const COUNT = 6_000;
const STREAM = { name: "S", subjects: ["s.*"], allow_rollup_hdrs: true };

const REMOVALS: Record<string, (client: ApiClient) => Promise<unknown>> = {
  max_msgs: (client) => client.api("STREAM.UPDATE.S", { ...STREAM, max_msgs: 700 }),
  max_bytes: (client) => client.api("STREAM.UPDATE.S", { ...STREAM, max_bytes: 700_000 }),
  max_msgs_per_subject: (client) => client.api("STREAM.UPDATE.S", { ...STREAM, max_msgs_per_subject: 20 }),
  "purge with keep": (client) => client.api("STREAM.PURGE.S", { filter: "s.most", keep: 9 }),
  "rollup of a subject": (client) => client.request("s.most", "state", { "Nats-Rollup": "sub" }),
  "rollup of all": (client) => client.request("s.most", "state", { "Nats-Rollup": "all" }),
};

/** Every thousandth message is large. */
function fill(client: ApiClient, count: number): Promise<void> {
  return client.publish(count, (i) => i % 5 > 0 ? "s.most" : `s.${i % 3}`, (i) => "x".repeat(i % 1_000 > 0 ? 9 : 5e5));
}

async function statesAfterRemovals(client: ApiClient): Promise<object[]> {
  const states = [];
  for (const [removal, remove] of Object.entries(REMOVALS)) {
    await client.create("S", STREAM);
    await fill(client, COUNT);
    await remove(client);
    const { messages, bytes, first_seq, last_seq, subjects } = await eventually(async () => {
      const { state } = await client.api("STREAM.INFO.S", { subjects_filter: ">" });
      return state.messages < COUNT ? state : undefined;
    }, removal);
    states.push({ removal, messages, bytes, first_seq, last_seq, subjects });
    await client.api("STREAM.DELETE.S");
  }
  return states;
}

/** Twelve consumers share each filter, so that this server tells them of changes in batches. */
async function consumersAfterRemovals(client: ApiClient): Promise<object[]> {
  const filters = ["s.*", "s.most", "s.1"];
  const names = Array.from({ length: 12 * filters.length }, (_, i) => `c${i}`);
  const states = [];
  for (const [removal, remove] of Object.entries(REMOVALS)) {
    await client.create("S", STREAM);
    for (const [i, name] of names.entries()) await client.consumer("S", name, { filter_subject: filters[i % 3] });
    await fill(client, 1_500);
    for (const name of names.slice(0, 6)) await client.ack(await client.next("S", name));
    await remove(client);
    await eventually(async () => (await client.api("STREAM.INFO.S")).state.messages < 1_500 || undefined, removal);
    const { state: { subjects } } = await client.api("STREAM.INFO.S", { subjects_filter: ">" });
    const pending = [];
    for (const name of names) pending.push((await client.api(`CONSUMER.INFO.S.${name}`)).num_pending);
    states.push({ removal, subjects, pending });
    // Release 2.14 has recovered a deleted stream's messages when the stream was created again at once.
    await client.api("STREAM.PURGE.S");
    await client.api("STREAM.DELETE.S");
  }
  return states;
}

// Release 2.9 does not enforce a lowered limit per subject.
for (const [release, path] of Object.entries(newerNatsServers)) {
  for (const [what, run] of [["messages", statesAfterRemovals], ["pending counts", consumersAfterRemovals]] as const) {
    scenario(`${release}: large removals leave the same ${what}`, async (fixture) => {
      const servers = [await JetStreamServer.start(fixture, path), await fixture.server(["-js", "-sd", "store"])];
      const [expected, actual] = await Promise.all(servers.map(({ url }) => ApiClient.use(url, run)));
      assert.deepEqual(actual, expected);
    });
  }
}
