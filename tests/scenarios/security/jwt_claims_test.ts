/** Each claim of a JWT is enforced, or the login is refused. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { createAccount, createOperator, createUser, type KeyPair } from "@nats-io/nkeys";
import { optionsFrom } from "../../support/nats/configured_nats.ts";
import { eventually } from "../../support/deadline.ts";
import { withEmbedded } from "../../support/nats/embedded_nats.ts";
import { CLAIMED_ACCOUNTS, claimsConfig, tryClaims } from "../../support/nats/jwt_claims.ts";
import { hubOptions, leafPort } from "../../support/nats/leaves.ts";
import { NO_LIMITS, token } from "../../support/nats/nats_credentials.ts";
import { connectAs, Operator } from "../../support/nats/operator.ts";
import { RawNatsClient } from "../../support/nats/raw_nats_client.ts";
import { RecordingLog } from "../../support/recording_log.ts";

const HERE = { host: "127.0.0.1", port: 0 };
const operator = new Operator();

function credentials(account: KeyPair, nonce: string, rights: object = {}) {
  const user = createUser();
  const jwt = token(account, user, "user", { subs: -1, payload: -1, ...rights });
  return { jwt, sig: Buffer.from(user.sign(new TextEncoder().encode(nonce))).toString("base64url") };
}

Deno.test("every claim has the effect that the table states, and the log explains refusals", async () => {
  const options = optionsFrom(claimsConfig("resolver: MEMORY"));
  const operators = { ...options.operators!, resolver: { fetch: (key: string) => CLAIMED_ACCOUNTS.get(key) } };
  const log = new RecordingLog();
  await withEmbedded({ ...options, operators, ...HERE }, async (server) => {
    const { actual, expected } = await tryClaims(server.address.port, "outcome");
    assert.deepEqual(actual, expected);
  }, { log });
  assert.equal(log.count(/login postponed: Authorization callout response not received in time/), 1);
  assert.equal(log.count(/"nats.src\[0\]" must be an address range such as 10.0.0.0\/8, not "10.0.0.0\/"/), 1);
  assert.equal(log.count(/it has 2 exports, and "limits.exports" allows 1/), 1);
});

Deno.test("the JetStream API is served only while the account's JWT grants storage", async () => {
  const account = createAccount();
  const granting = (limits: object) => ({
    ...optionsFrom(operator.config([[account, { limits: { ...NO_LIMITS, ...limits } }]])),
    ...{ ...HERE, jetstream: true },
  });
  const log = new RecordingLog();
  await withEmbedded(granting({}), async (server) => {
    const respond = (nonce: string) => {
      const { jwt, sig } = credentials(account, nonce);
      return { jwt, signature: sig };
    };
    assert.ok(await server.logIn({ respond }));
    const bus = server.openBus("api");
    bus.subscribe("$JS.API.>", ({ buffer, replyStart, replyEnd }) => {
      bus.publish(buffer.slice(replyStart, replyEnd), new TextEncoder().encode("served"));
    });
    const client = await connectAs(server.address.port, account);
    await client.ask("SUB r 1\r\n");
    const replies = (expected: RegExp) =>
      eventually(
        async () => expected.test(await client.ask("PUB $JS.API.INFO r 0\r\n\r\n")) || undefined,
        `${expected}`,
      );
    await replies(/"err_code":10039/);
    assert.equal(log.count(/JetStream is off for account .* --js-disk-storage/), 1);
    server.reload(granting({ tiered_limits: { R1: { disk_storage: -1, streams: 5 } } }));
    await replies(/served/);
    server.reload(granting({ streams: 5 }));
    await replies(/"err_code":10039/);
    await client.close();
  }, { log });
});

Deno.test("a user's limits apply to a leaf connection", async () => {
  const account = createAccount();
  await withEmbedded({ ...optionsFrom(operator.config([[account, {}]])), ...hubOptions(), ...HERE }, async (hub) => {
    const leaf = await RawNatsClient.connect(leafPort(hub));
    const login = credentials(account, String(leaf.info["nonce"]), { subs: 1, payload: 1 });
    const received = await leaf.ask(`CONNECT ${JSON.stringify(login)}\r\nLS+ a\r\nLS+ b\r\nLMSG c 1\r\nx\r\n`);
    assert.match(received, /-ERR 'maximum subscriptions exceeded'/);
    assert.deepEqual(hub.leaves.list()[0]!.interests.map(({ subject }) => subject), ["a"]);
    await leaf.send("LMSG c 2\r\nxx\r\n");
    await leaf.untilClosed();
    await leaf.close();
  });
});

Deno.test("an operator that asserts a newer server version is refused", () => {
  const key = createOperator();
  const asserting = (version: string) =>
    optionsFrom(`operator: ${token(key, key, "operator", { assert_server_version: version })}\nresolver: MEMORY\n`);
  assert.equal(asserting("2.10.4").operators!.keys.length, 1);
  assert.throws(() => asserting("2.15.0"), /the file is refused/);
});
