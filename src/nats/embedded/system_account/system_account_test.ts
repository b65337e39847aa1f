import { hubOptions, leafPort } from "../../../../tests/support/nats/leaves.ts";
import assert from "node:assert/strict";
import { gunzipSync } from "node:zlib";
import { withEmbedded } from "../../../../tests/support/nats/embedded_nats.ts";
import { bytesOf, quietConnect, RawNatsClient } from "../../../../tests/support/nats/raw_nats_client.ts";
import { jsonPage } from "../../../protocol/json/json_page.ts";
import type { EmbeddedNatsOptions, NatsServer } from "../mod.ts";

const WITH_SYSTEM_USER: Partial<EmbeddedNatsOptions> = {
  ...{ serverName: "n1", jetstream: true, systemAccount: "SYS", accounts: [{ name: "SYS" }] },
  authorization: { users: [{ user: "sys", account: "SYS" }, { user: "app" }], noAuthUser: "app" },
};

async function connect(server: NatsServer, more: object = {}): Promise<RawNatsClient> {
  const client = await RawNatsClient.connect(server.address.port);
  await client.ask(`${quietConnect({ protocol: 1, headers: true, no_responders: true, ...more })}SUB r 1\r\n`);
  // The INFO that follows the first PONG.
  await client.ask("");
  return client;
}

const publish = (subject: string, body: object = {}) =>
  `PUB ${subject} r ${JSON.stringify(body).length}\r\n${JSON.stringify(body)}\r\n`;

/** Sends the commands and returns the first reply. */
async function reply(client: RawNatsClient, commands: string) {
  await client.send(commands);
  await client.until((text) => text !== "");
  return JSON.parse((await client.ask("")).split("\r\n")[1]!);
}

function withSystemUser(test: (server: NatsServer, system: RawNatsClient) => Promise<void>): Promise<void> {
  return withEmbedded(WITH_SYSTEM_USER, async (server) => {
    const system = await connect(server, { user: "sys" });
    await test(server, system);
    await system.close();
  });
}

Deno.test("STATSZ has the JetStream figures of /jsz", () =>
  withSystemUser(async (server, system) => {
    const [config, meta] = [{ max_storage: -1 }, { leader: "n1" }];
    const stats = { memory: 0, storage: 7, accounts: 1, api: { total: 2, errors: 1 } };
    server.pages = () => Promise.resolve(jsonPage({ config, ...stats, streams: 3, meta_cluster: meta }, null));
    const { statsz } = await reply(system, publish("$SYS.REQ.SERVER.PING"));
    assert.deepEqual(statsz.jetstream, { config, stats, meta });
  }));

Deno.test("a follower, and a server that a filter excludes, send no reply", () =>
  withSystemUser(async (server, system) => {
    server.pages = () => ({ status: 400, headers: {}, body: "not leader" });
    const silent = publish("$SYS.REQ.SERVER.PING.JSZ", { leader_only: true }) +
      publish("$SYS.REQ.SERVER.PING", { server_name: "n", exact_match: true });
    const first = await reply(system, silent + publish("$SYS.REQ.SERVER.PING.IDZ"));
    assert.deepEqual(first, { name: "n1", host: "127.0.0.1", id: server.serverId });
  }));

Deno.test("LDM asks one client to move, and KICK closes it", () =>
  withSystemUser(async (server, system) => {
    const app = await connect(server);
    const command = async (name: string, cid: unknown) =>
      (await reply(system, publish(`$SYS.REQ.SERVER.${server.serverId}.${name}`, { cid }))).error?.description;
    assert.equal(await command("LDM", app.info["client_id"]), undefined);
    assert.match(await app.ask(""), /^INFO .*"ldm":true/);
    assert.equal(await command("KICK", app.info["client_id"]), undefined);
    await app.untilClosed();
    assert.match(server.monitoring("/connz", new URLSearchParams("state=closed"))!.body, /"reason": "Kicked"/);
    assert.equal(await command("KICK", app.info["client_id"]), "no such client or leafnode id");
    assert.equal(await command("LDM", 999), "no such client id");
    await app.close();
  }));

Deno.test("RELOAD reports whether the configuration was accepted", () =>
  withSystemUser(async (server, system) => {
    const reload = async () => (await reply(system, publish(`$SYS.REQ.SERVER.${server.serverId}.RELOAD`))).error;
    assert.match((await reload()).description, /no configuration file/);
    server.onReloadRequest(() => Promise.reject(new Error("port cannot change")));
    assert.deepEqual(await reload(), { code: 500, description: "port cannot change" });
    server.onReloadRequest(() => Promise.resolve());
    assert.equal(await reload(), undefined);
  }));

Deno.test("an application user cannot send commands, and /varz shows that credentials are configured", () =>
  withSystemUser(async (server) => {
    const app = await connect(server);
    const subject = `$SYS.REQ.SERVER.${server.serverId}.KICK`;
    assert.ok((await app.ask(publish(subject))).includes(`NATS/1.0 503\r\nNats-Subject: ${subject}\r\n\r\n`));
    assert.equal(app.info["auth_required"], undefined);
    assert.equal(JSON.parse(server.monitoring("/varz", new URLSearchParams())!.body).auth_required, true);
    await app.close();
  }));

Deno.test("without configured accounts, a client can list the connections of the global account", () =>
  withEmbedded({ systemAccount: "$SYS" }, async (server) => {
    const client = await connect(server, { name: "me" });
    const { data } = await reply(client, publish("$SYS.REQ.ACCOUNT.PING.CONNZ"));
    assert.deepEqual(data.connections.map(({ name }: { name: string }) => name), ["me"]);
    await client.close();
  }));

Deno.test("a reply is compressed if the request accepts that", () =>
  withSystemUser(async (_, system) => {
    const headers = "NATS/1.0\r\nAccept-Encoding: gzip\r\n\r\n";
    await system.send(`HPUB $SYS.REQ.SERVER.PING.CONNZ r ${headers.length} ${headers.length}\r\n${headers}\r\n`);
    await system.until((text) => text !== "");
    const [, body = ""] = /Content-Encoding: gzip\r\n\r\n(.*)\r\n$/s.exec(await system.ask("")) ?? [];
    assert.equal(JSON.parse(gunzipSync(bytesOf(body)).toString()).data.num_connections, 1);
  }));

Deno.test("clients and leaf nodes are told their account, and the system account hears of leaf nodes", () => {
  const options = { ...WITH_SYSTEM_USER, ...hubOptions({ authorization: WITH_SYSTEM_USER.authorization ?? {} }) };
  return withEmbedded(options, async (server) => {
    const system = await RawNatsClient.connect(server.address.port);
    await system.ask(`${quietConnect({ protocol: 1, user: "sys" })}SUB $SYS.ACCOUNT.SYS.* 1\r\n`);
    const login = /^INFO .*"connect_info":true,"remote_account":"SYS","acc_is_sys":true/;
    assert.match(await system.ask(""), login);
    const leaf = await RawNatsClient.connect(leafPort(server));
    assert.match(await leaf.ask('CONNECT {"user":"sys","name":"edge"}\r\n'), login);
    await leaf.close();
    const events = await system.until((text) => text.includes('"reason"'));
    assert.match(events, /SYS\.CONNECT .*"name":"edge".*"kind":"Leafnode".*SYS\.DISCONNECT .*"kind":"Leafnode"/s);
  });
});
