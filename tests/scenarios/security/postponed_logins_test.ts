/** A login that the server cannot decide now is closed without an error, because clients give up after errors. */
import assert from "node:assert/strict";
import { createAccount, createUser } from "@nats-io/nkeys";
import { siteTest } from "../../support/mqtt/mqtt_site.ts";
import { optionsFrom } from "../../support/nats/configured_nats.ts";
import { withEmbedded } from "../../support/nats/embedded_nats.ts";
import { claimsConfig } from "../../support/nats/jwt_claims.ts";
import { NatsWire } from "../../support/nats/nats_wire.ts";
import { token } from "../../support/nats/nats_credentials.ts";
import { RawNatsClient } from "../../support/nats/raw_nats_client.ts";
import { eventually } from "../../support/deadline.ts";
import { StillClock } from "../../support/virtual/still_clock.ts";

async function logIn(port: number, login: object): Promise<[reply: string, isClosed: boolean]> {
  const client = await RawNatsClient.connect(port);
  const result: [string, boolean] = [
    await client.ask(`CONNECT ${JSON.stringify({ verbose: false, ...login })}\r\n`),
    client.closed,
  ];
  await client.close();
  return result;
}

Deno.test("a password that has waited too long for its check is not refused", async () => {
  const [clock, checked] = [new StillClock(), Promise.withResolvers<boolean>()];
  const passwords = { compare: () => checked.promise, close() {} };
  await withEmbedded({ authorization: { user: "u", password: `$2a$04$${"a".repeat(53)}` } }, async (server) => {
    const logins = Promise.all([1, 2, 3].map(() => logIn(server.address.port, { user: "u", pass: "p" })));
    await eventually(() => [...server.sessions.values()].filter(({ login }) => login === "pending")[2], "three logins");
    await clock.advance(10_000);
    checked.resolve(true);
    const results = await logins;
    assert.doesNotMatch(results.join(), /ERR/);
    assert.equal(results.filter(([, isClosed]) => isClosed).length, 1);
  }, { clock, passwords });
});

Deno.test("a user is refused only if the resolver has replied", async () => {
  const { operators } = optionsFrom(claimsConfig("resolver: MEMORY"));
  let isDown = true;
  const fetch = () => isDown ? Promise.reject(new Error("timeout")) : undefined;
  await withEmbedded({ operators: { ...operators!, resolver: { fetch } } }, async ({ address: { port } }) => {
    const jwt = token(createAccount(), createUser(), "user", {});
    assert.deepEqual(await logIn(port, { jwt }), ["", true]);
    isDown = false;
    assert.deepEqual(await logIn(port, { jwt }), ["-ERR 'Authorization Violation'\r\n", true]);
  });
});

const config =
  "accounts { A { jetstream: enabled, limits { max_connections: 1 }, users: [{ user: u, password: p }] } }";

siteTest("a server that was stalled does not blame a client for a late login", { config }, async (site) => {
  const node = site.nodes[0]!;
  const connection = await node.dial(4222);
  await site.sleep(100);
  node.clock.freeze();
  await site.sleep(3_000);
  node.clock.thaw();
  await site.sleep(100);
  await new NatsWire(connection, { user: "u", pass: "p" }).flush();
});

siteTest("an account's connection limit closes an MQTT connection without a refusal", { config }, async (site) => {
  const login = { username: "u", password: "p" };
  await site.connect("first", login);
  await site.nodes[0]!.connectInVain("second", login);
});
