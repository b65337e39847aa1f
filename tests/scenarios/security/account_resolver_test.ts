/** Account JWTs that the servers of a cluster store on disk, as `nsc push` sends them. */
import assert from "node:assert/strict";
import { createAccount } from "@nats-io/nkeys";
import { token } from "../../support/nats/nats_credentials.ts";
import { certificatePath, serverIdentity } from "../../support/certificates.ts";
import { optionsFrom, withConfigured } from "../../support/nats/configured_nats.ts";
import { eventually } from "../../support/deadline.ts";
import { startEmbedded } from "../../support/nats/embedded_nats.ts";
import { closeAll, meshed, routePort } from "../../support/nats/mesh.ts";
import { connectAs, Operator } from "../../support/nats/operator.ts";
import type { NatsServer } from "../../../src/nats/embedded/mod.ts";
import type { RawNatsClient } from "../../support/nats/raw_nats_client.ts";

/** Starts a server with its own folder. `peer` is another server of its cluster. */
function start(operator: Operator, dir: string, peer?: NatsServer): Promise<NatsServer> {
  const resolver = `resolver { type: full, dir: "${dir}", allow_delete: true, interval: "1s", timeout: "1s" }`;
  const routes = peer === undefined ? [] : [`nats-route://127.0.0.1:${routePort(peer)}`];
  return startEmbedded({
    ...{ ...optionsFrom(operator.config([], resolver)), host: "127.0.0.1", port: 0 },
    cluster: { name: "c1", host: "127.0.0.1", port: 0, routes },
  });
}

let requests = 0;

/** Sends a request in the system account, and waits for the replies of so many servers. */
async function ask(system: RawNatsClient, subject: string, text: string, servers = 1): Promise<string> {
  const inbox = `in.${++requests}`;
  await system.ask(`SUB ${inbox} 9\r\n`);
  await system.send(`PUB ${subject} ${inbox} ${text.length}\r\n${text}\r\n`);
  await system.until((received) => received.split(`MSG ${inbox} 9`).length > servers);
  return await system.ask("UNSUB 9\r\n");
}

Deno.test("accounts are pushed, found by other servers, kept across a restart, updated and removed", async () => {
  const [operator, shop] = [new Operator(), createAccount()];
  const folder = await Deno.makeTempDir();
  const one = await start(operator, `${folder}/1`);
  const two = await start(operator, `${folder}/2`, one);
  await meshed(one, two);
  const system = await connectAs(one.address.port, operator.systemAccount);
  const isIn = async (server: NatsServer) => {
    const client = await connectAs(server.address.port, shop);
    await client.close();
    return client.heard === "";
  };
  assert.equal(await isIn(one), false);
  assert.match(
    await ask(system, "$SYS.REQ.CLAIMS.UPDATE", operator.account(shop), 2),
    /"code":200,"message":"jwt updated"/,
  );
  assert.deepEqual([await isIn(one), await isIn(two)], [true, true]);
  assert.match(await ask(system, "$SYS.REQ.CLAIMS.LIST", ""), new RegExp(shop.getPublicKey()));

  const outsider = new Operator().account(createAccount());
  assert.match(await ask(system, "$SYS.REQ.CLAIMS.UPDATE", outsider), /"code":500.*not signed by a trusted operator/);
  assert.match(await ask(system, "$SYS.REQ.CLAIMS.UPDATE", "../../x"), /"code":500/);

  // A connected client is disconnected once the account's JWT no longer admits it.
  const present = await connectAs(two.address.port, shop);
  const revocations = { "*": Math.floor(Date.now() / 1_000) + 10 };
  await ask(
    system,
    "$SYS.REQ.CLAIMS.UPDATE",
    operator.account(shop, { revocations }, { iat: Date.now() / 1_000 + 1 }),
    2,
  );
  await present.untilClosed();
  assert.deepEqual([await isIn(one), await isIn(two)], [false, false]);
  await ask(system, "$SYS.REQ.CLAIMS.UPDATE", operator.account(shop, {}, { iat: Date.now() / 1_000 + 2 }), 2);

  await system.close();
  await closeAll(one, two);
  const again = await start(operator, `${folder}/1`);
  assert.equal(await isIn(again), true);
  const accounts = [shop.getPublicKey()];
  const clerk = await connectAs(again.address.port, operator.systemAccount);
  const deleteRequest = token(operator.key, operator.key, "generic", { accounts });
  assert.match(await ask(clerk, "$SYS.REQ.CLAIMS.DELETE", deleteRequest), /deleted 1 accounts/);
  assert.equal(await isIn(again), false);
  await clerk.close();
  await closeAll(again);
  await Deno.remove(folder, { recursive: true });
});

Deno.test("servers of a cluster exchange the accounts that were pushed while one was down", async () => {
  const [operator, shop] = [new Operator(), createAccount()];
  const folder = await Deno.makeTempDir();
  const one = await start(operator, `${folder}/1`);
  const system = await connectAs(one.address.port, operator.systemAccount);
  await ask(system, "$SYS.REQ.CLAIMS.UPDATE", operator.account(shop));
  const two = await start(operator, `${folder}/2`, one);
  const path = `${folder}/2/${shop.getPublicKey()}.jwt`;
  await eventually(() => Deno.stat(path).then(() => true, () => undefined), "the account on the other disk");
  await system.close();
  await closeAll(one, two);
  await Deno.remove(folder, { recursive: true });
});

Deno.test("a URL resolver is queried once per account, over TLS if required", async () => {
  const [operator, shop] = [new Operator(), createAccount()];
  const keys = { cert: serverIdentity.certificate, key: serverIdentity.key };
  const trust = `resolver_tls { ca_file: "${certificatePath("authority.pem")}" }`;
  for (const [scheme, tls, more] of [["http", {}, ""], ["https", keys, trust]] as const) {
    const asked: string[] = [];
    const response = ({ url }: Request) => {
      const account = new URL(url).pathname.split("/").at(-1)!;
      asked.push(account);
      return account === shop.getPublicKey()
        ? new Response(operator.account(shop))
        : new Response("none", { status: 404 });
    };
    const web = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {}, ...tls }, response);
    const resolver = `resolver: "URL(${scheme}://localhost:${web.addr.port}/jwt/v1/accounts/)"\n${more}`;
    await withConfigured(operator.config([], resolver), async ({ address: { port } }) => {
      const clients = [
        await connectAs(port, shop),
        await connectAs(port, shop),
        await connectAs(port, createAccount()),
      ];
      assert.deepEqual(clients.map(({ heard }) => heard === ""), [true, true, false], scheme);
      assert.deepEqual(asked.filter((key) => key === shop.getPublicKey()).length, 1);
      await Promise.all(clients.map((client) => client.close()));
    });
    await web.shutdown();
  }
});

for (const type of ["full", "cache"]) {
  Deno.test(`an empty ${type} resolver takes its first push, and the pushed system account applies`, async () => {
    const [operator, shop, signer] = [new Operator(), createAccount(), createAccount()];
    const dir = await Deno.makeTempDir();
    await withConfigured(`operator: ${operator.jwt}\nresolver { type: ${type}, dir: "${dir}" }`, async (server) => {
      const { port } = server.address;
      const issuer_account = operator.systemAccount.getPublicKey();
      assert.match((await connectAs(port, signer, { nats: { issuer_account } })).heard, /Authorization Violation/);
      const system = await connectAs(port, operator.systemAccount);
      assert.match(await ask(system, "$SYS.REQ.CLAIMS.UPDATE", operator.account(shop)), /"code":200/);
      const jwt = operator.account(operator.systemAccount, {
        revocations: { "*": Math.floor(Date.now() / 1_000) + 600 },
      });
      await system.send(`PUB $SYS.REQ.CLAIMS.UPDATE in ${jwt.length}\r\n${jwt}\r\n`);
      assert.match(await system.untilClosed(), /User Authentication Revoked/);
      assert.match((await connectAs(port, operator.systemAccount)).heard, /Authorization Violation/);
    });
    await Deno.remove(dir, { recursive: true });
  });
}

Deno.test("an account imports its own CONNZ from a system account without exports, and no other's", async () => {
  const [operator, shop] = [new Operator(), createAccount()];
  const account = operator.systemAccount.getPublicKey();
  const imports = [["own", shop.getPublicKey()], ["other", account]].map(([local_subject, key]) => (
    { type: "service", account, subject: `$SYS.REQ.ACCOUNT.${key}.CONNZ`, local_subject }
  ));
  await withConfigured(operator.config([[shop, { imports }]]), async (server) => {
    const client = await connectAs(server.address.port, shop);
    await client.send("SUB in 1\r\nPUB own in 0\r\n\r\n");
    assert.match(await client.until((text) => text !== ""), /"num_connections": ?1,/);
    assert.match(await client.ask("SUB none 2\r\nPUB other none 0\r\n\r\n"), /HMSG none .*\r\nNATS\/1.0 503/);
  });
});

Deno.test("a deleted account returns only with a newer JWT, also if another server has missed the deletion", async () => {
  const [operator, shop] = [new Operator(), createAccount()];
  const folder = await Deno.makeTempDir();
  const now = Math.floor(Date.now() / 1_000);
  const issued = (age: number) => operator.account(shop, {}, { iat: now - age });
  const jwt = issued(10);
  const one = await start(operator, `${folder}/1`);
  const system = await connectAs(one.address.port, operator.systemAccount);
  const login = async () => (await connectAs(one.address.port, shop)).heard;
  await ask(system, "$SYS.REQ.CLAIMS.UPDATE", jwt);
  const deletion = token(operator.key, operator.key, "generic", { accounts: [shop.getPublicKey()] });
  await ask(system, "$SYS.REQ.CLAIMS.DELETE", deletion);
  for (const old of [jwt, issued(20)]) {
    assert.match(await ask(system, "$SYS.REQ.CLAIMS.UPDATE", old), /"code":500.*was deleted/);
  }
  await Deno.mkdir(`${folder}/2`);
  await Deno.writeTextFile(`${folder}/2/${shop.getPublicKey()}.jwt`, jwt);
  const two = await start(operator, `${folder}/2`, one);
  await meshed(one, two);
  assert.match(await login(), /Authorization Violation/);
  assert.match(await ask(system, "$SYS.REQ.CLAIMS.UPDATE", issued(0)), /"code":200/);
  assert.equal(await login(), "");
  await closeAll(one, two);
  await Deno.remove(folder, { recursive: true });
});

Deno.test("the name tag of a connection is its account's name, or its key", async () => {
  const [operator, shop, unnamed] = [new Operator(), createAccount(), createAccount()];
  await withConfigured(operator.config([[shop, {}, { name: "SHOP" }], [unnamed, {}, { name: "" }]]), async (server) => {
    const system = await connectAs(server.address.port, operator.systemAccount);
    await system.ask("SUB $SYS.ACCOUNT.*.CONNECT 1\r\n");
    for (const [account, tag] of [[shop, "SHOP"], [unnamed, unnamed.getPublicKey()]] as const) {
      await connectAs(server.address.port, account, { more: { name: "olga" } });
      const expected = new RegExp(`"name_tag": ?"${tag}"`);
      assert.match(await system.ask(""), expected);
      assert.match(await ask(system, "$SYS.REQ.SERVER.PING.CONNZ", '{"auth":true}'), expected);
    }
  });
});
