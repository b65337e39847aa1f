/** MQTT logins on real sockets: WebSocket's rules, Mosquitto's files, and what an auth callout is told. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createAccount, createUser } from "@nats-io/nkeys";
import { jwtAuthenticator } from "@nats-io/transport-node";
import { generate } from "mqtt-packet";
import type { Fields } from "../../../src/protocol/json/unchecked_fields.ts";
import { WebSocket } from "../../../src/system/network/web_socket_driver.ts";
import * as callout from "../../support/nats/callout_service.ts";
import { authority, certificatePath, clientIdentity } from "../../support/certificates.ts";
import { PBKDF2_HASH, SHA512_HASH } from "../../support/mqtt/mosquitto_hashes.ts";
import { connectDevice } from "../../support/mqtt/mqtt_clients.ts";
import { PERSISTENT } from "../../support/mqtt/mqtt_wire.ts";
import { NO_LIMITS, token } from "../../support/nats/nats_credentials.ts";
import { Operator } from "../../support/nats/operator.ts";
import { scenario } from "../../support/scenario.ts";
import { serverInProcess } from "../../support/server_in_process.ts";

const MQTT_5 = { protocolVersion: 5 };
const LISTEN = 'listen: "127.0.0.1:-1"';

scenario("the subprotocol selects MQTT at any path, and a text frame is not accepted", async (fixture) => {
  const { server } = await serverInProcess(fixture, `mqtt { ${LISTEN} }\nwebsocket { ${LISTEN}, no_tls: true }`);
  const witness = await connectDevice(fixture, `${server.webSocketUrl}/`);
  await witness.client.subscribeAsync("a");
  const cases = [["/mqtt", "mqtt"], ["/leafnode", "mqtt"], ["/ws", "mqttv3.1"]] as const;
  for (const [path, protocol] of cases) {
    const socket = new WebSocket(server.webSocketUrl + path, ["wamp", protocol]);
    await once(socket, "open");
    assert.equal(socket.protocol, protocol);
    socket.send(generate({ cmd: "connect", clientId: "c" }));
    assert.deepEqual([...(await once(socket, "message"))[0]], [0x20, 2, 0, 0]);
    const publish = generate({ cmd: "publish", topic: "a", payload: "text", qos: 0, dup: false, retain: false });
    socket.send(publish, { binary: false });
    await once(socket, "close");
  }
  await witness.client.publishAsync("a", "binary");
  assert.deepEqual(await witness.take(1), ["a binary"]);
});

scenario("a reload applies both of Mosquitto's files to the connected clients", async (fixture) => {
  const write = (passwords: string, access: string) => {
    Deno.writeTextFileSync(`${fixture.folder}/passwords`, passwords);
    Deno.writeTextFileSync(`${fixture.folder}/access`, access);
  };
  const text = `accounts { A { jetstream: enabled }, B { jetstream: enabled } }
    mqtt { ${LISTEN}, account: B, password_file: "${fixture.folder}/passwords", acl_file: "${fixture.folder}/access" }`;
  write(`dev:${PBKDF2_HASH}\nold:${SHA512_HASH}`, "pattern a/%u");
  const { server, reload } = await serverInProcess(fixture, text);
  const dev = await connectDevice(fixture, server.mqttUrl, { username: "dev", password: "d" });
  const old = await connectDevice(fixture, server.mqttUrl, { username: "old", password: "o" });
  await dev.client.subscribeAsync("#", { qos: 1 });
  await old.client.publishAsync("a/old", "unseen", { qos: 1 });
  await dev.client.publishAsync("a/dev", "1", { qos: 1 });
  assert.deepEqual(await dev.take(1), ["a/dev 1"]);
  write(`dev:${PBKDF2_HASH}`, "pattern b/%u");
  const closed = new Promise<void>((resolve) => old.client.on("close", resolve));
  await reload(text);
  await assert.rejects(dev.client.publishAsync("a/dev", "2", { qos: 1 }), /Not authorized/);
  await dev.client.publishAsync("b/dev", "3", { qos: 1 });
  assert.deepEqual(await dev.take(1), ["b/dev 3"]);
  await closed;
  const { connections } = JSON.parse((await server.page("/connz", new URLSearchParams("auth=1&acc=B")))!.body);
  assert.deepEqual(connections.map((each: { authorized_user: string }) => each.authorized_user), ["dev"]);
});

scenario("the common name is the user of the access file, whatever name the client sends", async (fixture) => {
  const write = (access: string) => Deno.writeTextFileSync(`${fixture.folder}/access`, access);
  const text = `mqtt { ${LISTEN}, use_identity_as_username: true, acl_file: "${fixture.folder}/access"
    tls { cert_file: "${certificatePath("server.pem")}", key_file: "${certificatePath("server.key")}"
      ca_file: "${certificatePath("authority.pem")}", verify: true } }`;
  write("pattern a/%u");
  const { server, reload } = await serverInProcess(fixture, text);
  const identity = { ca: authority, cert: clientIdentity.certificate, key: clientIdentity.key };
  const url = server.mqttUrl.replace("127.0.0.1", "localhost");
  const { client } = await connectDevice(fixture, url, { ...identity, username: "other", password: "old" });
  await client.publishAsync("a/client", "", { qos: 1 });
  await assert.rejects(client.publishAsync("a/other", "", { qos: 1 }), /Not authorized/);
  write("pattern b/%u");
  await reload(text);
  await client.publishAsync("b/client", "", { qos: 1 });
});

scenario("with a sentinel, an auth callout gets the client's name and its identity token", async (fixture) => {
  const [operator, key, shop] = [new Operator(), createUser(), createAccount()];
  const authorization = { auth_users: [key.getPublicKey()], allowed_accounts: [shop.getPublicKey()] };
  const limits = { ...NO_LIMITS, disk_storage: -1, mem_storage: -1, streams: -1, consumer: -1 };
  const sentinel = token(callout.issuer, createUser(), "user", { bearer_token: true });
  const { server } = await serverInProcess(
    fixture,
    `${operator.config([[callout.issuer, { authorization }], [shop, { limits }]])}default_sentinel: ${sentinel}
    mqtt { ${LISTEN} }\nauthorization { timeout: 30 }`,
  );
  const requests: Fields[] = [];
  const authenticator = jwtAuthenticator(token(callout.issuer, key, "user", { subs: -1, payload: -1 }), key.getSeed());
  const decide = (request: Fields) => (requests.push(request), callout.responseTo(request, { userSigner: shop }));
  const service = await callout.serve(server.url, decide, { authenticator });
  fixture.finally(() => service.close());
  const password = `${btoa('{"alg":"RS256"}')}.${btoa('{"sub":"ann"}')}.${"A".repeat(86)}`;
  await connectDevice(fixture, server.mqttUrl, { clientId: "pump", username: "ann", password });
  const [info, login] = ["client_info", "connect_opts"].map((name) => requests[0]!.fields(name));
  assert.deepEqual(["user", "type", "mqtt_id"].map((name) => info!.text(name)), ["ann", "mqtt", "pump"]);
  assert.deepEqual(["pass", "auth_token", "jwt"].map((name) => login!.text(name)), [password, password, sentinel]);
});

scenario("a stored login follows the scope and the revocations of its account", async (fixture) => {
  const [operator, account, signer, user] = [new Operator(), createAccount(), createAccount(), createUser()];
  const limits = { ...NO_LIMITS, disk_storage: -1, mem_storage: -1, streams: -1, consumer: -1 };
  const config = (deny: string, revocations = {}, more = {}) => {
    const template = { bearer_token: true, ...more, sub: { deny: [`${deny}.{{name()}}`] } };
    const signing_keys = [{ kind: "user_scope", key: signer.getPublicKey(), template }];
    return `${operator.config([[account, { limits, signing_keys, revocations }]])}mqtt { ${LISTEN} }`;
  };
  const { server, reload } = await serverInProcess(fixture, config("none"));
  const free = token(account, createUser(), "user", { bearer_token: true, subs: -1, payload: -1 });
  const scoped = token(signer, user, "user", { issuer_account: account.getPublicKey() }, { name: "ann" });
  const connect = (clientId: string, password: string) =>
    connectDevice(fixture, server.mqttUrl, { clientId, username: "x", password, ...PERSISTENT });
  const [junior, senior] = [await connect("junior", scoped), await connect("senior", free)];
  for (const { client } of [junior, senior]) {
    await client.subscribeAsync("$share/g/jobs/+", { qos: 1 });
    await client.endAsync();
  }
  const { client } = await connect("publisher", free);
  const jobs = ["jobs/ann", "jobs/ann", "jobs/bob", "jobs/bob"];
  await reload(config("jobs"));
  for (const topic of jobs.slice(0, 2)) await client.publishAsync(topic, "x", { qos: 1 });
  const returned = await connect("senior", free);
  assert.deepEqual(await returned.take(2), ["jobs/ann x", "jobs/ann x"]);
  await returned.client.endAsync();
  for (
    const barring of [{ allowed_connection_types: ["STANDARD"] }, { bearer_token: false }, { proxy_required: true }]
  ) {
    await reload(config("none", {}, barring));
    for (const topic of jobs.slice(2)) await client.publishAsync(topic, "y", { qos: 1 });
    const again = await connect("senior", free);
    assert.deepEqual(await again.take(2), ["jobs/bob y", "jobs/bob y"]);
    await again.client.endAsync();
  }
  await reload(config("jobs", { [user.getPublicKey()]: Math.floor(Date.now() / 1_000) + 10 }));
  for (const topic of jobs.slice(2)) await client.publishAsync(topic, "x", { qos: 1 });
  assert.deepEqual(await (await connect("senior", free)).take(2), ["jobs/bob x", "jobs/bob x"]);
});

scenario("an offline session keeps its share when its user's password changes", async (fixture) => {
  const config = (password: string) =>
    `authorization { users: [{ user: a, password: ${password} }, { user: b, password: b }] }\nmqtt { ${LISTEN} }`;
  const { server, reload } = await serverInProcess(fixture, config("old"));
  const connect = (username: string, password: string, clientId = username) =>
    connectDevice(fixture, server.mqttUrl, { clientId, username, password, ...PERSISTENT });
  for (const { client } of [await connect("a", "old"), await connect("b", "b")]) {
    await client.subscribeAsync("$share/g/jobs", { qos: 1 });
    await client.endAsync();
  }
  await reload(config("new"));
  const { client } = await connect("b", "b", "publisher");
  for (let i = 0; i < 2; i++) await client.publishAsync("jobs", "x", { qos: 1 });
  assert.deepEqual(await (await connect("a", "new")).take(1), ["jobs x"]);
});

scenario("a refusal for the payload limit of a JWT does not name max_payload", async (fixture) => {
  const [operator, account] = [new Operator(), createAccount()];
  const limits = { ...NO_LIMITS, disk_storage: -1, mem_storage: -1, streams: -1, consumer: -1 };
  const { server } = await serverInProcess(fixture, `${operator.config([[account, { limits }]])}mqtt { ${LISTEN} }`);
  const password = token(account, createUser(), "user", { bearer_token: true, subs: -1, payload: 1_000 });
  for (const size of [1_001, 100_000]) {
    const { client } = await connectDevice(fixture, server.mqttUrl, { clientId: "a", username: "x", password });
    const told = new Promise<string | undefined>((resolve) =>
      client.on("disconnect", ({ properties }) => resolve(properties?.reasonString))
    );
    const payload = "x".repeat(size);
    client.stream.write(generate({ cmd: "publish", topic: "a", payload, qos: 0, dup: false, retain: false }, MQTT_5));
    assert.match(await told ?? "", /1000.*: raise the payload limit of the user or its account$/);
  }
});

scenario("a scope that spells out an absent limit keeps its connections", async (fixture) => {
  const [operator, account, signer] = [new Operator(), createAccount(), createAccount()];
  const limits = { ...NO_LIMITS, disk_storage: -1, mem_storage: -1, streams: -1, consumer: -1 };
  const config = (more: object) => {
    const signing_keys = [{
      kind: "user_scope",
      key: signer.getPublicKey(),
      template: { ...more, bearer_token: true },
    }];
    return `${operator.config([[account, { limits, signing_keys }]])}mqtt { ${LISTEN} }`;
  };
  const { server, reload } = await serverInProcess(fixture, config({}));
  const password = token(signer, createUser(), "user", { issuer_account: account.getPublicKey() });
  const { client } = await connectDevice(fixture, server.mqttUrl, { clientId: "a", username: "x", password });
  const closed = new Promise<string>((resolve) => client.once("close", () => resolve("closed")));
  await reload(config({ subs: -1, data: -1, payload: -1 }));
  assert.equal(await Promise.race([closed, client.publishAsync("a", "x", { qos: 1 }).then(() => "open")]), "open");
  await reload(config({ payload: 1_000 }));
  await closed;
});
