/** Which logins need a trusted proxy's signature, on every port and with every source of users. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { createAccount, createUser, type KeyPair } from "@nats-io/nkeys";
import { config, responseTo, serve, VIOLATION } from "../../../../tests/support/nats/callout_service.ts";
import { leafOptionsFrom, optionsFrom, withConfigured } from "../../../../tests/support/nats/configured_nats.ts";
import { withEmbedded, withStillTime } from "../../../../tests/support/nats/embedded_nats.ts";
import { leafPort } from "../../../../tests/support/nats/leaves.ts";
import { bytes } from "../../../../tests/support/nats/mesh.ts";
import { token } from "../../../../tests/support/nats/nats_credentials.ts";
import { Operator } from "../../../../tests/support/nats/operator.ts";
import { quietConnect, RawNatsClient } from "../../../../tests/support/nats/raw_nats_client.ts";
import type { NatsServer } from "../mod.ts";

const HERE = { host: "127.0.0.1", port: 0 };
const [proxy, stranger, user] = [createUser(), createUser(), createUser()];
const trusting = (key: KeyPair) => `proxies { trusted: [{ key: ${key.getPublicKey()} }] }\n`;
const LOGIN = { user: "a", pass: "p" };

async function logIn(port: number, login: object, via?: KeyPair): Promise<RawNatsClient & { heard: string }> {
  const client = await RawNatsClient.connect(port);
  const sign = (key: KeyPair) => Buffer.from(key.sign(bytes(String(client.info["nonce"])))).toString("base64url");
  const heard = await client.ask(quietConnect({ ...login, sig: sign(user), proxy_sig: via && sign(via) }));
  return Object.assign(client, { heard });
}

const page = (server: NatsServer, path: string) => JSON.parse(server.monitoring(path, new URLSearchParams())!.body);
const proxyOf = (row: { proxy?: object }) => row.proxy;

Deno.test("monitoring shows the trusted proxies, and the one that a client has come through", () =>
  withConfigured(trusting(proxy), async (server) => {
    for (const via of [proxy, undefined]) await logIn(server.address.port, {}, via);
    const key = proxy.getPublicKey();
    assert.deepEqual(page(server, "/connz").connections.map(proxyOf), [{ key }, undefined]);
    assert.deepEqual(page(server, "/varz").proxies, { trusted: [{ key }] });
    server.reload({ ...optionsFrom(""), ...HERE });
    assert.equal(page(server, "/varz").proxies, undefined);
  }));

const [operator, account] = [new Operator(), createAccount()];
const REQUIRING: readonly (readonly [name: string, text: string, login: object])[] = [
  ["a port without users", "authorization { proxy_required: true }", {}],
  ["a token", "authorization { token: t, proxy_required: true }", { auth_token: "t" }],
  ["all users", "authorization { users: [{ user: a, password: p }], proxy_required: true }", LOGIN],
  ["one user", "authorization { users: [{ user: a, password: p, proxy_required: true }] }", LOGIN],
  ["the guest", "authorization { users: [{ user: a, password: p, proxy_required: true }] }\nno_auth_user: a", {}],
  ["an nkey", `authorization { users: [{ nkey: ${user.getPublicKey()}, proxy_required: true }] }`, {
    nkey: user.getPublicKey(),
  }],
  ["a JWT", operator.config([[account, {}]]), { jwt: token(account, user, "user", { proxy_required: true }) }],
];

for (const [name, text, login] of REQUIRING) {
  Deno.test(`proxy_required for ${name} admits only through a trusted proxy`, () =>
    withConfigured(trusting(proxy) + text, async ({ address: { port } }) => {
      assert.equal((await logIn(port, login, proxy)).heard, "");
      assert.equal((await logIn(port, login, stranger)).heard, VIOLATION);
      assert.equal((await logIn(port, login)).heard, VIOLATION);
      assert.equal(await (await RawNatsClient.connect(port)).ask("SUB a 1\r\n"), VIOLATION);
    }));
}

const LEAF_PORT = 'listen: "127.0.0.1:-1"';
for (
  const text of [
    `leafnodes { ${LEAF_PORT}, authorization { proxy_required: true } }`,
    `leafnodes { ${LEAF_PORT}, authorization { user: a, password: p, proxy_required: true } }`,
    `leafnodes { ${LEAF_PORT}, authorization { users: [{ user: a, password: p, proxy_required: true }] } }`,
    `leafnodes { ${LEAF_PORT} }, authorization { user: a, password: p, proxy_required: true }`,
  ]
) {
  Deno.test(`a leaf node needs a trusted proxy with ${text}`, async () =>
    withEmbedded({ ...await leafOptionsFrom(trusting(proxy) + text), ...HERE }, async (server) => {
      for (const via of [undefined, stranger]) {
        assert.equal((await logIn(leafPort(server), LOGIN, via)).heard, VIOLATION);
      }
      await logIn(leafPort(server), LOGIN, proxy);
      assert.deepEqual(page(server, "/leafz").leafs.map(proxyOf), [{ key: proxy.getPublicKey() }]);
    }));
}

Deno.test("a proxy does not replace the password, and a wrong signature refuses a user who needs none", () =>
  withConfigured(`${trusting(proxy)}authorization { user: a, password: p }`, async ({ address: { port } }) => {
    assert.equal((await logIn(port, LOGIN)).heard, "");
    assert.equal((await logIn(port, LOGIN, stranger)).heard, VIOLATION);
    assert.equal((await logIn(port, { ...LOGIN, pass: "x" }, proxy)).heard, VIOLATION);
  }));

Deno.test("a silent connection to a port that requires a proxy times out", () =>
  withStillTime({ ...optionsFrom("authorization { proxy_required: true }"), ...HERE }, async (server, clock) => {
    const client = await RawNatsClient.connect(server.address.port);
    await clock.advance(2_000);
    assert.match(await client.untilClosed(), /Authentication Timeout/);
  }));

for (const [name, text] of [["a user", "authorization { user: a, password: p }"], ["an auth callout", config()]]) {
  Deno.test(`a reload closes the connection of ${name} once its proxy is no longer trusted`, () =>
    withConfigured(trusting(proxy) + text, async (server) => {
      if (name !== "a user") await serve(server.url, responseTo);
      const client = await logIn(server.address.port, LOGIN, proxy);
      server.reload({ ...optionsFrom(`${trusting(proxy)}${text}\nmax_payload: 4096`), ...HERE });
      assert.doesNotMatch(await client.ask(""), /-ERR/);
      server.reload({ ...optionsFrom(trusting(stranger) + text), ...HERE });
      assert.match(await client.untilClosed(), /Authorization Violation/);
    }));
}

Deno.test("monitoring names the proxy as the reason for a refusal", () =>
  withConfigured(`${trusting(proxy)}authorization { user: a, password: p, proxy_required: true }`, async (server) => {
    for (const via of [undefined, stranger]) await (await logIn(server.address.port, LOGIN, via)).untilClosed();
    await (await logIn(server.address.port, { user: "a" }, proxy)).untilClosed();
    const { connections } = JSON.parse(server.monitoring("/connz", new URLSearchParams("state=closed"))!.body);
    assert.deepEqual(
      connections.map(({ reason }: { reason: string }) => reason),
      ["Proxy Required", "Proxy Not Trusted", "Authentication Failure"],
    );
  }));
