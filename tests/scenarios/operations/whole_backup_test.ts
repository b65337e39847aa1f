/** A backup has every current value, or exits with 3. The tests hold the command at a full pipe while streams change. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { adminClientOf } from "../../support/admin_client.ts";
import { ApiClient } from "../../support/jetstream/backup_samples.ts";
import { eventually } from "../../support/deadline.ts";
import { freePort } from "../../support/ports.ts";
import { type Scenario, scenario } from "../../support/scenario.ts";
import { serverCommand } from "../../support/processes/server_process.ts";

const TITLE = "NATS Streaming backup 2\n";

/** Copying this stream fills the pipe, so the others are read only after `change`. No other stream is shorter. */
async function addBallast(client: ApiClient): Promise<void> {
  await client.create("ballast", { subjects: ["ballast.*"] });
  await client.request("ballast.a", "x".repeat(800_000));
}

/** Calls `change` during each attempt, and stores the output in the file `backup`. */
async function backUp(fixture: Scenario, url: string, change: (attempt: number) => Promise<unknown>) {
  const [program, ...first] = serverCommand();
  const args = [...first, "backup", "-", "-nats_server", url];
  const process = new Deno.Command(program!, { args, stdout: "piped", stderr: "piped" }).spawn();
  const errors = new Response(process.stderr).text();
  let [output, attempts] = [Buffer.alloc(0), 0];
  for await (const chunk of process.stdout) {
    output = Buffer.concat([output, chunk]);
    if (output.toString("latin1").split(TITLE).length - 1 > attempts) await change(++attempts);
  }
  Deno.writeFileSync(`${fixture.folder}/backup`, output);
  return { code: (await process.status).code, errors: await errors, attempts };
}

/** Returns the last value of each subject after a restore. */
async function restored(fixture: Scenario, subjects: readonly string[]): Promise<string[]> {
  const { url } = await fixture.server(["-js"]);
  await adminClientOf(url)("restore", `${fixture.folder}/backup`);
  return await ApiClient.use(url, (client) =>
    Promise.all(subjects.map(async (subject) => {
      const { message } = await client.api(`STREAM.MSG.GET.${subject.split(".")[0]}`, { last_by_subj: subject });
      return atob(message.data);
    })));
}

scenario("a backup begins again when a restart, a purge or an erasure takes replaced values", async (fixture) => {
  const args = ["-js", "-sd", "a", "-p", String(freePort())];
  const { url, server } = await fixture.server(args);
  const put = (client: ApiClient, value: string) => client.request("state.a", value);
  await ApiClient.use(url, async (client) => {
    await addBallast(client);
    await client.create("state", { subjects: ["state.*"] });
    await put(client, "0");
  });
  const done = await backUp(fixture, url, async (attempt) => {
    await ApiClient.use(url, async (client) => {
      if (attempt === 4) return;
      const { seq } = await put(client, String(attempt));
      if (attempt === 2) await client.api("STREAM.PURGE.state", { keep: 1 });
      else await client.api("STREAM.MSG.DELETE.state", { seq: seq - 1, no_erase: attempt === 1 });
    });
    if (attempt > 1) return;
    await server.kill();
    await fixture.server(args);
  });
  assert.deepEqual([done.code, done.attempts], [0, 4], done.errors);
  assert.deepEqual(await restored(fixture, ["state.a"]), ["3"]);
});

scenario("a backup that misses values in every attempt names their channels and exits with 3", async (fixture) => {
  const { url } = await fixture.server(["-js", "-sd", "a"]);
  await ApiClient.use(url, async (client) => {
    await addBallast(client);
    const streams = { latest: { max_msgs: 1 }, deleted: {}, again: {}, gone: {}, ring: { max_msgs: 2 } };
    for (const [name, limits] of Object.entries(streams)) await client.create(name, { subjects: [name], ...limits });
    for (const name of [...Object.keys(streams), "ring"]) await client.request(name, "old");
    const { code, errors } = await backUp(fixture, url, async (attempt) => {
      for (const name of ["latest", "ring"]) await client.request(name, String(attempt));
      const { seq } = await client.request("deleted", "new");
      await client.api("STREAM.MSG.DELETE.deleted", { seq: seq - 1, no_erase: true });
      await client.api("STREAM.DELETE.again");
      await client.create("again", { subjects: ["again"] });
      await client.request("again", "new");
      if (attempt === 4) await client.api("STREAM.DELETE.gone");
    });
    assert.equal(code, 3);
    const named = [...errors.matchAll(/channel "?(\w+).*current values may be missing/g)].map(([, name]) => name);
    assert.deepEqual(named.sort(), ["again", "deleted", "latest"], errors);
  });
  assert.deepEqual(await restored(fixture, ["ring"]), ["3"]);
});

scenario("a repeated attempt copies short channels first", async (fixture) => {
  const { url } = await fixture.server(["-js", "-sd", "a"]);
  await ApiClient.use(url, async (client) => {
    await addBallast(client);
    await client.request("ballast.a", "x");
    await client.create("latest", { subjects: ["latest"], max_msgs: 1 });
    await client.request("latest", "old");
    const done = await backUp(fixture, url, async (attempt) => attempt === 1 && await client.request("latest", "new"));
    assert.deepEqual([done.code, done.attempts], [0, 2], done.errors);
  });
  const [, first = "", second = ""] = Deno.readTextFileSync(`${fixture.folder}/backup`).split(TITLE);
  assert.deepEqual([first, second].map((text) => /ballast|latest/.exec(text)?.[0]), ["ballast", "latest"]);
});

scenario(
  "a repeated attempt has the replaced values of a stream that it copies later than the first",
  async (fixture) => {
    const { url } = await fixture.server(["-js", "-sd", "a"]);
    await ApiClient.use(url, async (client) => {
      await client.create("keys", { subjects: ["keys.*"], max_msgs_per_subject: 1 });
      for (const key of "abc") await client.request(`keys.${key}`, "0");
      await addBallast(client);
      await client.create("cache", { subjects: ["cache.*"] });
      await client.request("cache.a", "stale");
      const done = await backUp(fixture, url, async (attempt) => {
        await client.api("STREAM.PURGE.cache");
        await client.request("keys.a", String(attempt));
      });
      assert.deepEqual([done.code, done.attempts], [0, 2], done.errors);
    });
    assert.deepEqual(await restored(fixture, ["keys.a"]), ["1"]);
  },
);

scenario("messages that expire or are overwritten during a backup need no second attempt", async (fixture) => {
  const { url } = await fixture.server(["-js", "-sd", "a"]);
  await ApiClient.use(url, async (client) => {
    await addBallast(client);
    await client.create("keys", { subjects: ["keys.*"], max_msgs_per_subject: 1 });
    await client.create("series", { subjects: ["series.*"] });
    await client.request("keys.a", "old");
    await client.request("series.a", "old");
    const done = await backUp(fixture, url, async () => {
      await client.request("keys.a", "new");
      await client.api("STREAM.UPDATE.series", { name: "series", subjects: ["series.*"], max_age: 1e8 });
      await client.request("series.a", "new");
      const isEmpty = async () => (await client.api("STREAM.INFO.series")).state.messages === 0 || undefined;
      await eventually(isEmpty, "the messages to expire");
    });
    assert.deepEqual([done.code, done.attempts], [0, 1], done.errors);
  });
  assert.deepEqual(await restored(fixture, ["keys.a", "series.a"]), ["old", "old"]);
});
