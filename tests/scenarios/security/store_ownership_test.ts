/** Which account a store is served to after a configuration change, and what start-up reports about its directory. */
import assert from "node:assert/strict";
import { jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { JETSTREAM_NATS_VERSION } from "../../../src/protocol/nats_version.ts";
import { TEST_TIMEOUT } from "../../support/deadline.ts";
import { type Scenario, scenario } from "../../support/scenario.ts";
import { serverInProcess } from "../../support/server_in_process.ts";

const account = (name: string) => `${name}: { jetstream: enabled, users: [{ user: ${name}, password: p }] }`;
const accounts = (...names: string[]) => `accounts {\n${names.map(account).join("\n")}\n}\n`;

/** Starts a server in this process, on the scenario's one store. */
async function start(fixture: Scenario, text: string, store = "data") {
  const started = await serverInProcess(fixture, text, store);
  const { server } = started;
  const asUser = async <T>(
    user: string,
    use: (manager: Awaited<ReturnType<typeof jetstreamManager>>) => Promise<T>,
  ) => {
    const connection = await connect({ servers: server.url, user, pass: "p" });
    return await use(await jetstreamManager(connection, { checkAPI: false })).finally(() => connection.close());
  };
  return {
    ...started,
    addStream: (user: string) => asUser(user, (manager) => manager.streams.add({ name: "PAY", subjects: ["pay.*"] })),
    async whoSees(...users: string[]) {
      const sees = (user: string) =>
        asUser(user, (manager) => manager.streams.info("PAY")).then(() => [user], () => []);
      return (await Promise.all(users.map(sees))).flat();
    },
  };
}

scenario("streams stay with their account across restarts and reloads until it is released", async (fixture) => {
  const first = await start(fixture, accounts("A", "B"));
  await first.addStream("A");
  await first.reload(accounts("B", "A"));
  assert.deepEqual(await first.whoSees("A", "B"), ["A"]);
  await first.reload(accounts("B"));
  assert.deepEqual(await first.whoSees("B"), []);
  await first.reload("port: -1");
  assert.deepEqual(await first.whoSees("anyone"), []);
  await first.reload(accounts("B", "A"));
  assert.deepEqual(await first.whoSees("A", "B"), ["A"]);
  await first.server.stop();

  const swapped = await start(fixture, `${accounts("B", "A")}no_auth_user: B`);
  assert.deepEqual(await swapped.whoSees("A", "B"), ["A"]);
  await swapped.server.stop();

  const asB = "streaming { username: B, password: p }";
  for (const text of [accounts("B"), "port: -1", accounts("A", "B") + asB]) {
    await assert.rejects(start(fixture, text), /the store belongs to account "A".*previous_account/);
  }

  const released = await start(fixture, accounts("A", "B") + asB.replace("}", ", previous_account: A }"));
  assert.deepEqual(await released.whoSees("A", "B"), ["B"]);
  await released.server.stop();
  assert.deepEqual(await (await start(fixture, accounts("A", "B"))).whoSees("A", "B"), ["B"]);
});

scenario("a reload disables JetStream, and its streams return to their accounts with it", async (fixture) => {
  const started = await start(fixture, accounts("A", "B", "C"));
  for (const user of ["A", "B"]) await started.addStream(user);
  await started.reloadWithoutJetStream(accounts("A", "B", "C"));
  assert.deepEqual(await started.whoSees("A", "B"), []);
  const connection = await connect({ servers: started.server.url, user: "B", pass: "p" });
  fixture.finally(() => connection.close());
  assert.equal(connection.info?.jetstream, undefined);
  await assert.rejects(connection.request("pay.in", "", { timeout: TEST_TIMEOUT }), /no responders/i);
  // Without JetStream, the store would follow the streaming login to the first account.
  await started.reloadWithoutJetStream(accounts("C", "B"));
  await started.reload(accounts("C", "B"));
  assert.deepEqual(await started.whoSees("B", "C"), ["B"]);
  await started.reload(accounts("C", "B", "A"));
  assert.deepEqual(await started.whoSees("A", "B", "C"), ["A", "B"]);
  assert.deepEqual((await connection.request("pay.in", "", { timeout: TEST_TIMEOUT })).json(), {
    stream: "PAY",
    seq: 1,
  });
});

scenario("a server that gets its first accounts takes its streams along, if their owner is clear", async (fixture) => {
  const open = await start(fixture, "port: -1");
  await open.addStream("anyone");
  await open.server.stop();
  await assert.rejects(start(fixture, accounts("A", "B")), /the store belongs to account "\$G"/);
  const secured = await start(fixture, accounts("B"));
  assert.deepEqual(await secured.whoSees("B"), ["B"]);
  await secured.server.stop();
  assert.deepEqual(await (await start(fixture, accounts("A", "B"))).whoSees("A", "B"), ["B"]);
});

scenario("the log, the status page and inspect name a nats-server's streams in the store_dir", async (fixture) => {
  // Only the first start imports unasked.
  await (await start(fixture, "")).server.stop();
  Deno.mkdirSync(`${fixture.folder}/data/jetstream/$G/streams/ORDERS`, { recursive: true });
  const named = /data\/jetstream holds 1 stream of a nats-server \(ORDERS\)/;
  const { server, log, problems } = await start(fixture, "authorisation { token: t }");
  assert.match(log.lines.join("\n"), named);
  assert.match(await problems(), named);
  assert.match(await problems(), /"level":"error","text":"[^}]*did you mean/);
  await server.stop();
  const inspect = fixture.launch(["inspect", "data"]);
  assert.equal(await inspect.exit(), 0);
  assert.match(await inspect.output, named);
});

scenario("standalone servers that both serve JetStream across a route say so", async (fixture) => {
  const first = await start(fixture, 'streaming { id: a }\ncluster { name: c, listen: "127.0.0.1:-1" }');
  const cluster = `cluster { name: c, listen: "127.0.0.1:-1", routes: ["${first.server.routeUrl}"] }`;
  const second = await start(fixture, `streaming { id: b }\n${cluster}`, "other");
  await first.log.untilLines(/also served by another server/);
  assert.match(await first.problems(), /also served by another server/);
  await second.server.stop();
});

scenario("the log describes JetStream, -v has its version, and a system request reloads the file", async (fixture) => {
  const write = (more: string) =>
    Deno.writeTextFileSync(
      `${fixture.folder}/x.conf`,
      `jetstream { store_dir: data, max_file: 1GB }\naccounts { $SYS { users: [{ user: s, password: p }] } }\n${more}`,
    );
  write("");
  const { server, url } = await fixture.server(["-c", "x.conf"]);
  assert.match(server.lines.join("\n"), /JetStream is enabled[^]*Store: +data\/streaming[^]*Max file store: +1.00 GB/);
  const connection = await connect({ servers: url, user: "s", pass: "p" });
  fixture.finally(() => connection.close());
  assert.equal(connection.info!.version, JETSTREAM_NATS_VERSION);
  const reload = async () =>
    (await connection.request(`$SYS.REQ.SERVER.${server_id}.RELOAD`, "", { timeout: 30_000 })).string();
  const { server_id } = connection.info!;
  write("max_payload: 2048");
  assert.doesNotMatch(await reload(), /"error"/);
  await server.line(/Reloaded: max_payload = 2048/);
  write("max_pending: 1GB");
  assert.match(await reload(), /config reload not supported for MaxPending/);
});
