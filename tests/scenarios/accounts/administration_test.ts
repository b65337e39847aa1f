/** Admin commands, backups and monitoring on a server whose accounts have streams. */
import assert from "node:assert/strict";
import { order } from "../../support/admin_client.ts";
import { type Scenario, scenario } from "../../support/scenario.ts";
import { serverInProcess } from "../../support/server_in_process.ts";
import { account, accounts, SYSTEM, Tenant } from "./support.ts";

const BOTH = accounts(account("A"), account("B", "{ max_file: 1000 }"), SYSTEM);

async function start(fixture: Scenario, text: string, store = "data") {
  const { server, reload } = await serverInProcess(fixture, text, store);
  return {
    server,
    reload,
    login: (user: string) => Tenant.connect(fixture, server.url, user),
    run: (user: string, ...args: string[]) => order([...args, "-nats_server", server.url, "-user", user, "-pass", "p"]),
    page: async (path: string, query = "") => (await server.page(path, new URLSearchParams(query)))!,
  };
}

async function startWithStreams(fixture: Scenario) {
  const started = await start(fixture, BOTH);
  for (const name of ["A", "B"]) {
    const tenant = await started.login(name);
    await tenant.addStream("S");
    await tenant.addConsumer("S", `of${name}`);
    await tenant.request("S.a", `of ${name}`);
  }
  return started;
}

scenario("admin commands reach another account's streams only from the system account", async (fixture) => {
  const { run, reload, login } = await startWithStreams(fixture);
  const channelsOf = async (user: string) => (await run(user, "channel", "ls", "--json")).output.match(/\$JS[^"]+/g);
  assert.deepEqual([await channelsOf("A"), await channelsOf("sys")], [["$JS.S"], ["$JS.@B.S", "$JS.S"]]);
  assert.doesNotMatch((await run("A", "sub", "ls", "--json")).output, /ofB/);
  const a = await login("A");
  for (const command of ["channel.info", "channel.messages", "channel.purge", "backup.read", "restore.channel"]) {
    for (const channel of ["$JS.@B.S", "$JS.@B.absent"]) {
      const { error } = await a.request(`_STAN.admin.test-cluster.${command}`, { channel });
      assert.match(error, /another account's stream: log in to the system account/);
    }
  }
  await reload(accounts(account("A"), SYSTEM));
  assert.equal((await run("sys", "channel", "rm", "$JS.@B.S", "--yes")).errors, "");
  await reload(BOTH);
  assert.deepEqual(await (await login("B")).streamNames(), []);
});

scenario("only the system account resets another account's source, by either name", async (fixture) => {
  const { run, login } = await startWithStreams(fixture);
  await (await login("B")).addStream("C", { sources: [{ name: "absent" }] });
  for (const name of ["B/C", "$JS.@B.C"]) {
    assert.match((await run("A", "source", "reset", name, "absent", "--yes")).errors, /there is no stream/);
    assert.equal((await run("sys", "source", "reset", name, "absent", "--yes")).errors, "");
  }
});

scenario("doctor reports another account's consumers and limits only to the system account", async (fixture) => {
  const { run, login } = await startWithStreams(fixture);
  await (await login("B")).request("S.a", "x".repeat(860));
  const aboutOf = async (user: string, ...args: string[]) =>
    (await run(user, "doctor", "--json", ...args)).json.findings.map(({ about }: { about: string }) => about);
  const [own, other] = ['consumer "ofA" of stream "S"', 'consumer "ofB" of stream "S" of account "B"'];
  assert.deepEqual(await aboutOf("A"), ["other accounts", own]);
  assert.deepEqual(await aboutOf("sys"), ['account "B"', own, other]);
  assert.deepEqual(await aboutOf("sys", "B/S"), ['account "B"', other]);
  for (const name of ["B/S", "$JS.@B.S"]) assert.match((await run("A", "doctor", name)).errors, /there is no stream/);
});

scenario(
  "the system account gets no admin commands while only the streaming account has JetStream",
  async (fixture) => {
    const { login } = await start(fixture, accounts(account("A"), SYSTEM));
    await assert.rejects((await login("sys")).request("_STAN.admin.test-cluster.channel.ls"), /no responders/);
  },
);

scenario("a backup from the system account restores every account, even a removed one", async (fixture) => {
  const { run, reload } = await startWithStreams(fixture);
  const partial = await run("A", "backup", `${fixture.folder}/partial`);
  assert.deepEqual([partial.code, /streams of other accounts are not in the backup/.test(partial.errors)], [3, true]);
  assert.doesNotMatch(Deno.readTextFileSync(`${fixture.folder}/partial`), /@B/);
  assert.equal((await run("A", "backup", `${fixture.folder}/own`, "--channels", ">")).code, 0);
  await reload(accounts(account("A"), SYSTEM));
  assert.equal((await run("sys", "backup", `${fixture.folder}/all`)).code, 0);

  const other = await start(fixture, BOTH, "other");
  const refused = await other.run("A", "restore", `${fixture.folder}/all`, "--channels", "$JS.@B.>");
  assert.match(refused.errors, /log in to the system account/);
  assert.equal((await other.run("sys", "restore", `${fixture.folder}/all`)).code, 0);
  for (const name of ["A", "B"]) {
    const tenant = await other.login(name);
    assert.deepEqual(await tenant.payloads("S"), [`of ${name}`]);
    assert.deepEqual((await tenant.api("CONSUMER.NAMES.S")).consumers, [`of${name}`]);
    assert.equal((await tenant.request("S.a", "next")).seq, 2);
  }
});

scenario("metrics, the status page and the health check name accounts", async (fixture) => {
  const { page } = await startWithStreams(fixture);
  const metrics = (await page("/metrics")).body;
  assert.match(metrics, /^nss_account_storage_bytes\{account="B",.*\} 37$/m);
  assert.deepEqual(metrics.match(/^nss_account_max_storage_bytes\{account="\w"/gm)?.map((line) => line.at(-2)), ["B"]);
  const rowsOf = async (query: string) => JSON.parse((await page("/streaming/statusz", query)).body).rows;
  const streams: { name: string; account?: string }[] = await rowsOf("list=streams");
  assert.deepEqual(streams.map(({ account, name }) => [account, name]), [["B", "S"], [undefined, "S"]]);
  const [{ consumer, stream }] = await rowsOf("list=consumers&stream=B/S");
  assert.deepEqual([consumer, stream], ["ofB", "B/S"]);
  const health = async (query: string) => (await page("/healthz", query)).status;
  assert.deepEqual([await health("account=B&stream=S&consumer=ofB"), await health("account=B&stream=S&consumer=ofA")], [
    200,
    404,
  ]);
});
