/** Accounts and users defined by an operator's JWTs. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { createAccount, createUser, type KeyPair } from "@nats-io/nkeys";
import { eventually } from "../../support/deadline.ts";
import { withEmbedded } from "../../support/nats/embedded_nats.ts";
import { hubOptions, leafed, leafOptions, leafPort } from "../../support/nats/leaves.ts";
import { bytes } from "../../support/nats/mesh.ts";
import { makeCredentials, NO_LIMITS, token } from "../../support/nats/nats_credentials.ts";
import { optionsFrom, withConfigured } from "../../support/nats/configured_nats.ts";
import { connectAs, Operator } from "../../support/nats/operator.ts";
import { StillClock } from "../../support/virtual/still_clock.ts";
import { TRIED_OPERATOR, tryUsers } from "../../support/nats/user_trials.ts";
import { RecordingLog } from "../../support/recording_log.ts";
import { scenario } from "../../support/scenario.ts";

scenario("streaming and its clients log in with credentials in operator mode", async (fixture) => {
  const { config, credentials } = makeCredentials();
  await Deno.writeTextFile(`${fixture.folder}/user.creds`, credentials);
  await Deno.writeTextFile(`${fixture.folder}/x.conf`, `${config}\nstreaming { credentials: "user.creds" }\n`);
  const { server, url } = await fixture.server(["-c", "x.conf"]);
  const client = await fixture.client(url, "me", { userCreds: `${fixture.folder}/user.creds` });
  const subscription = await client.subscribe("orders");
  await client.publishMany("orders", 3);
  assert.equal((await subscription.take(3)).length, 3);
  await client.close();
  assert.deepEqual(server.lines.filter((line) => /\[(ERR|WRN)\]/.test(line)), []);
});

Deno.test("users log in with their JWTs, and get the permissions of these and of their accounts", async () => {
  await withConfigured(TRIED_OPERATOR, (server) => tryUsers(server.address.port));
});

const operator = new Operator();
const configOf = operator.config.bind(operator);
const secondsOf = (clock: StillClock) => Number(clock.wall() / 1_000_000_000n);

Deno.test("JWT accounts share their exports, a private service only with an activation token", async () => {
  const [a, b, c] = [createAccount(), createAccount(), createAccount()];
  const imports = (activation?: string) => [
    { name: "news", subject: "news.*", account: a.getPublicKey(), local_subject: "from.a.$1", type: "stream" },
    {
      name: "ask",
      subject: "ask",
      account: a.getPublicKey(),
      type: "service",
      ...(activation && { token: activation }),
    },
  ];
  const activation = token(a, b, "activation", { subject: "ask", kind: "service" });
  const exports = [{ subject: "news.*", type: "stream" }, { subject: "ask", type: "service", token_req: true }];
  const config = configOf([[a, { exports }], [b, { imports: imports(activation) }], [c, {
    imports: imports(activation),
  }]]);
  await withConfigured(config, async ({ address: { port } }) => {
    const [first, second] = [await connectAs(port, b), await connectAs(port, c)];
    const owner = await connectAs(port, a);
    for (const client of [first, second]) await client.ask("SUB from.a.* 1\r\n");
    await owner.ask("SUB ask 1\r\nPUB news.x 0\r\n\r\n");
    for (const client of [first, second]) assert.equal(await client.ask(""), "MSG from.a.x 1 0\r\n\r\n");
    await second.ask("PUB ask 0\r\n\r\n");
    assert.equal(await owner.ask(""), "");
    await first.ask("PUB ask 0\r\n\r\n");
    assert.match(await owner.ask(""), /MSG ask 1 /);
    await Promise.all([first, second, owner].map((client) => client.close()));
  });
});

Deno.test("a private service works whichever account connects first, until its activation token expires", async () => {
  const [a, b] = [createAccount(), createAccount()];
  const clock = new StillClock();
  const exp = secondsOf(clock) + 60;
  const activation = token(a, b, "activation", { subject: "ask", kind: "service" }, { exp });
  const ask = { name: "ask", subject: "ask", account: a.getPublicKey(), type: "service", token: activation };
  const config = configOf([[a, { exports: [{ subject: "ask", type: "service", token_req: true }] }], [b, {
    imports: [ask],
  }]]);
  await withConfigured(config, async ({ address: { port } }) => {
    const owner = await connectAs(port, a);
    await owner.ask("SUB ask 1\r\n");
    const asker = await connectAs(port, b);
    await asker.ask("PUB ask 0\r\n\r\n");
    assert.match(await owner.ask(""), /MSG ask 1 /);
    await clock.advance(59_000);
    await asker.ask("PUB ask 0\r\n\r\n");
    assert.match(await owner.ask(""), /MSG ask 1 /);
    await clock.advance(2_000);
    await asker.ask("PUB ask 0\r\n\r\n");
    assert.equal(await owner.ask(""), "");
    await Promise.all([owner.close(), asker.close()]);
  }, { clock });
});

Deno.test("limits and expiry in tokens hold for clients that are connected", async () => {
  const account = createAccount();
  const config = configOf([[account, { limits: { ...NO_LIMITS, conn: 2 } }]]);
  const clock = new StillClock();
  await withConfigured(config, async ({ address: { port } }) => {
    const one = await connectAs(port, account, { nats: { subs: 1 } });
    assert.match(await one.ask("SUB a 1\r\nSUB b 2\r\n"), /maximum subscriptions exceeded/);
    const short = await connectAs(port, account, { more: { exp: secondsOf(clock) + 60 } });
    assert.match((await connectAs(port, account)).heard, /maximum account active connections exceeded/);
    await clock.advance(61_000);
    assert.match(await short.untilClosed(), /-ERR 'User Authentication Expired'/);
    await one.close();
  }, { clock });
});

Deno.test("clients and leaf nodes are disconnected with the reason when their account's JWT expires", async () => {
  const [account, user] = [createAccount(), createUser()];
  const clock = new StillClock();
  const options = optionsFrom(configOf([[account, {}, { exp: secondsOf(clock) + 60 }]]));
  const log = new RecordingLog();
  await withEmbedded({ ...options, ...hubOptions(), host: "127.0.0.1", port: 0 }, async (hub) => {
    const login = { source: "", respond: (nonce: string) => replyAs(account, user, nonce) };
    await withEmbedded(leafOptions(leafPort(hub), { login }), async () => {
      await leafed(hub);
      const client = await connectAs(hub.address.port, account);
      await clock.advance(61_000);
      assert.match(await client.untilClosed(), /-ERR 'Account Authentication Expired'/);
      await leafed(hub, 0);
      assert.equal((await connectAs(hub.address.port, account)).heard, "-ERR 'Authorization Violation'\r\n");
    }, { log });
  }, { clock });
  await eventually(
    () => log.lines.find((line) => /Account Authentication Expired/.test(line)),
    "the reason in the log",
  );
});

Deno.test("a reload revokes users who are connected", async () => {
  const [account, user] = [createAccount(), createUser()];
  await withConfigured(configOf([[account, {}]]), async (server) => {
    const { host, port } = server.options;
    const [gone, stays] = [
      await connectAs(server.address.port, account, { user }),
      await connectAs(server.address.port, account),
    ];
    const revocations = { [user.getPublicKey()]: Math.floor(Date.now() / 1000) + 10 };
    server.reload({ ...optionsFrom(configOf([[account, { revocations }]])), host, port });
    assert.match(await gone.untilClosed(), /-ERR 'User Authentication Revoked'/);
    assert.equal(await stays.ask("SUB a 1\r\nPUB a 0\r\n\r\n"), "MSG a 1 0\r\n\r\n");
    await stays.close();
  });
});

/** Returns a leaf node's response to a hub's nonce. */
function replyAs(account: KeyPair, user: KeyPair, nonce: string) {
  const jwt = token(account, user, "user", { pub: {}, sub: {}, subs: -1, data: -1, payload: -1 });
  return { jwt, sig: Buffer.from(user.sign(new TextEncoder().encode(nonce))).toString("base64url") };
}

Deno.test("a leaf node joins the account of the user whose credentials it has", async () => {
  const [account, user] = [createAccount(), createUser()];
  const options = optionsFrom(configOf([[account, {}]]));
  await withEmbedded({ ...options, ...hubOptions(), host: "127.0.0.1", port: 0 }, async (hub) => {
    const respond = (nonce: string) => replyAs(account, user, nonce);
    await withEmbedded(leafOptions(leafPort(hub), { login: { source: "", respond } }), async (leaf) => {
      await Promise.all([leafed(hub), leafed(leaf)]);
      const above = await connectAs(hub.address.port, account);
      await above.ask("SUB news 1\r\n");
      const below = leaf.openBus("below");
      await eventually(
        () => below.publish(bytes("news"), bytes("x")) && above.received !== "" || undefined,
        "the news",
      );
      await above.close();
      const revocations = { [user.getPublicKey()]: Math.floor(Date.now() / 1000) + 10 };
      const { host, port, leafNodes } = hub.options;
      const now = optionsFrom(configOf([[account, { revocations }]]));
      hub.reload({ ...now, host, port, ...(leafNodes && { leafNodes }) });
      await leafed(hub, 0);
    });
    const log = new RecordingLog();
    await withEmbedded(leafOptions(leafPort(hub)), async () => {
      await log.untilLines(/Authorization Violation/);
      assert.equal(hub.leaves.list().length, 0);
    }, { log });
  });
});

Deno.test("JWT users reach the hub that their account is connected to", async () => {
  const account = createAccount();
  await withEmbedded(hubOptions(), async (hub) => {
    const remote = leafOptions(leafPort(hub), { account: account.getPublicKey() });
    const options = { ...optionsFrom(configOf([[account, {}]])), ...remote, host: "127.0.0.1", port: 0 };
    await withEmbedded(options, async (leaf) => {
      await Promise.all([leafed(hub), leafed(leaf)]);
      const client = await connectAs(leaf.address.port, account);
      await client.ask("SUB news 1\r\n");
      const above = hub.openBus("above");
      const isHeard = () => above.publish(bytes("news"), bytes("x")) && client.received !== "" || undefined;
      await eventually(isHeard, "the news");
      await client.close();
    });
  });
});

Deno.test("a system account's own export takes precedence over the implied one", async () => {
  const [system, account] = [createAccount(), createAccount()];
  const exports = [{ subject: "$SYS.REQ.ACCOUNT.*.>", type: "service" }];
  const subject = `$SYS.REQ.ACCOUNT.${system.getPublicKey()}.CONNZ`;
  const imports = [{ subject, local_subject: "connz", account: system.getPublicKey(), type: "service" }];
  const config = `${
    configOf([[system, { exports }], [account, { imports }]])
  }\nsystem_account: ${system.getPublicKey()}`;
  await withConfigured(config, async (server) => {
    const client = await connectAs(server.address.port, account);
    assert.match(await client.ask("SUB r 1\r\nPUB connz r 0\r\n\r\n") + await client.ask(""), /"num_connections"/);
  });
});

Deno.test("logins of accounts that are not pinned are counted", async () => {
  const [pinned, other] = [createAccount(), createAccount()];
  const config = `${configOf([[pinned, {}], [other, {}]])}\nresolver_pinned_accounts: [${pinned.getPublicKey()}]`;
  await withConfigured(config, async (server) => {
    for (const account of [pinned, other]) await connectAs(server.address.port, account);
    assert.match(server.monitoring("/varz", new URLSearchParams())?.body ?? "", /"pinned_account_fails": 1,/);
  });
});

Deno.test("a changed scope closes the connections of its signing key, and no others", async () => {
  const [account, changed, kept] = [createAccount(), createAccount(), createAccount()];
  const scope = (key: KeyPair, allow: string) => ({
    kind: "user_scope",
    key: key.getPublicKey(),
    template: { pub: { allow: [allow] } },
  });
  const withScopes = (allow: string) =>
    configOf([[account, { signing_keys: [scope(changed, allow), scope(kept, "a")] }]]);
  await withConfigured(withScopes("a"), async (server) => {
    const { host, port } = server.options;
    const nats = { issuer_account: account.getPublicKey(), subs: 0, data: 0, payload: 0 };
    const [gone, stays] = await Promise.all(
      [changed, kept].map((key) => connectAs(server.address.port, key, { nats })),
    );
    assert.deepEqual([gone!.heard, stays!.heard], ["", ""]);
    server.reload({ ...optionsFrom(withScopes("b")), host, port });
    await gone!.untilClosed();
    assert.equal(await stays!.ask("SUB a 1\r\nPUB a 0\r\n\r\n"), "MSG a 1 0\r\n\r\n");
    await stays!.close();
  });
});
