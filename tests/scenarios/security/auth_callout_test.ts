/** Auth callout: what a service's response grants, and that every other response refuses the connection. */
import assert from "node:assert/strict";
import { createAccount, createUser } from "@nats-io/nkeys";
import { connect, jwtAuthenticator } from "@nats-io/transport-node";
import type { NatsServer } from "../../../src/nats/embedded/mod.ts";
import { type Change, config, curve, issuer, REFUSED, responseTo } from "../../support/nats/callout_service.ts";
import { serve, stranger, SUBJECT, userOf, VIOLATION } from "../../support/nats/callout_service.ts";
import {
  authority,
  certificatePath,
  chainAuthority,
  chainedIdentity,
  untrustedIdentity,
} from "../../support/certificates.ts";
import { optionsFrom, withConfigured } from "../../support/nats/configured_nats.ts";
import { eventually } from "../../support/deadline.ts";
import { withStillTime } from "../../support/nats/embedded_nats.ts";
import { bytes, closeAll, meshed, routePort, startMember } from "../../support/nats/mesh.ts";
import { token } from "../../support/nats/nats_credentials.ts";
import { Operator } from "../../support/nats/operator.ts";
import { quietConnect, RawNatsClient } from "../../support/nats/raw_nats_client.ts";
import { RecordingLog } from "../../support/recording_log.ts";
import { scenario } from "../../support/scenario.ts";

const HERE = { host: "127.0.0.1", port: 0 };

async function logIn(server: NatsServer, user: string, lines = ""): Promise<RawNatsClient & { heard: string }> {
  const client = await RawNatsClient.connect(server.address.port);
  return Object.assign(client, { heard: await client.ask(quietConnect({ user, pass: "s3cret" }) + lines) });
}

Deno.test("auth callout: only the right response admits, and no password is logged", async () => {
  const log = new RecordingLog({ debugging: true, tracing: true });
  await withConfigured(config(), async (server) => {
    let first = "";
    const texts = new Map([["a replay", () => first], ["no text", () => ""], ["no JWT", () => "yes"]]);
    await serve(server.url, (request) => {
      first ||= responseTo(request);
      return texts.get(userOf(request))?.() ?? responseTo(request, REFUSED.get(userOf(request)));
    });
    assert.equal((await logIn(server, "ann")).heard, "");
    for (const user of [...REFUSED.keys(), ...texts.keys(), "auth"]) {
      assert.equal((await logIn(server, user)).heard, VIOLATION, user);
    }
  }, { log });
  assert.equal(log.count(/s3cret|eyJ/), 0);
  assert.equal(log.count(/service returned an error: \[REDACTED\] is wrong/), 1);
});

Deno.test("auth callout: an encrypted response from another server sets account, permissions and limits", async () => {
  const { cluster: _, ...options } = { ...optionsFrom(config(`xkey: ${curve.getPublicKey()}`)), ...HERE };
  const near = await startMember("near", [], {}, options);
  const far = await startMember("far", [routePort(near)], {}, options);
  await meshed(near, far);
  await serve(far.url, (request) => responseTo(request, { rights: { pub: { deny: ["a"] }, subs: 1 } }));
  const { cache } = near.account("AUTH");
  await eventually(() => cache.find(bytes(SUBJECT), 0, SUBJECT.length).remotes[0], "the service's interest");
  const { heard } = await logIn(near, "ann", "SUB r 1\r\nSUB s 2\r\nPUB a 0\r\n\r\nPUB $SYS.REQ.USER.INFO r 0\r\n\r\n");
  assert.match(heard, /maximum subscriptions exceeded.*Violation for Publish to "a".*"account":"APP"/s);
  await closeAll(near, far);
});

Deno.test("auth callout: nobody else reads a request, and a client does nothing until its timeout", async () => {
  await withStillTime({ ...optionsFrom(config("", "APP: {}", 2)), ...HERE }, async (server, clock) => {
    const asked = Promise.withResolvers<void>();
    await serve(server.url, (request) => {
      if (userOf(request) !== "silence") return responseTo(request, { user: { aud: userOf(request) } });
      asked.resolve();
    });
    const spies: RawNatsClient[] = [];
    for (const account of ["AUTH", "SPY", "APP", "$G"]) spies.push(await logIn(server, account, "SUB > 1\r\n"));
    const waiting = logIn(server, "silence", "PUB early 0\r\n\r\n");
    await asked.promise;
    for (const spy of spies) assert.deepEqual([await spy.ask(""), spy.closed], ["", false]);
    await clock.advance(2_000);
    assert.equal((await waiting).heard, VIOLATION);
    assert.match(await spies[0]?.ask("") ?? "", /^MSG \$SYS.ACCOUNT.CLIENT.AUTH.ERR .*not received in time/s);
  });
});

Deno.test("auth callout: a reload keeps a client without asking again, unless its account is gone", async () => {
  await withConfigured(config(), async (server) => {
    let requests = 0;
    await serve(server.url, (request) => ++requests > 1 ? "" : responseTo(request));
    const client = await logIn(server, "ann");
    server.reload({ ...optionsFrom(config("", "APP: {}, MORE: {}")), ...HERE });
    assert.deepEqual([await client.ask(""), client.closed, requests], ["", false, 1]);
    server.reload({ ...optionsFrom(config("", "MORE: {}")), ...HERE });
    assert.equal(await client.untilClosed(), VIOLATION);
  });
});

Deno.test("auth callout: in operator mode the service places users in the allowed accounts only", async () => {
  const [operator, serviceKey, allowed] = [new Operator(), createUser(), createAccount()];
  const authorization = { auth_users: [serviceKey.getPublicKey()], allowed_accounts: [allowed.getPublicKey()] };
  const sentinel = token(issuer, createUser(), "user", { bearer_token: true });
  const accounts = operator.config([[issuer, { authorization }], [allowed, {}], [stranger, {}]]);
  await withConfigured(`${accounts}default_sentinel: ${sentinel}`, async (server) => {
    const jwt = token(issuer, serviceKey, "user", { subs: -1, payload: -1 });
    const changes = new Map<string, Change>([
      ["ann", { userSigner: allowed }],
      ["another account", { userSigner: stranger }],
      ["another signer", { userSigner: allowed, signer: allowed }],
      ["a claimed account", { userSigner: stranger, rights: { issuer_account: allowed.getPublicKey() } }],
    ]);
    const authenticator = jwtAuthenticator(jwt, serviceKey.getSeed());
    await serve(server.url, (request) => responseTo(request, changes.get(userOf(request))), { authenticator });
    for (const user of changes.keys()) {
      assert.equal((await logIn(server, user)).heard, user === "ann" ? "" : VIOLATION, user);
    }
    assert.equal(server.account(allowed.getPublicKey()).connections, 1);
  });
});

Deno.test("auth callout: a configured user that requires a proxy is refused, with or without a service", async () => {
  const accounts = "APP: { users: [{ user: bob, password: s3cret, proxy_required: true }] }";
  const login = { callout: config("", accounts), guest: `${config("", accounts)}no_auth_user: bob` };
  for (const [kind, text] of Object.entries({ ...login, plain: `accounts { ${accounts} }` })) {
    const log = new RecordingLog();
    await withConfigured(text, async (server) => {
      if (kind !== "plain") await serve(server.url, responseTo);
      const client = await RawNatsClient.connect(server.address.port);
      const credentials = kind === "guest" ? {} : { user: "bob", pass: "s3cret" };
      assert.equal(await client.ask(quietConnect(credentials)), VIOLATION, kind);
    }, { log });
    assert.equal(log.count(/Proxy connection required/), 1, kind);
  }
});

Deno.test("auth callout: the request has the verified chain, without other certificates of the client", async () => {
  const files = { cert_file: "server.pem", key_file: "server.key", ca_file: "chain_authority.pem" };
  const paths = Object.entries(files).map(([key, file]) => `${key}: "${certificatePath(file)}"`);
  await withConfigured(`${config()}tls { ${paths}, verify: true, timeout: 30 }`, async (server) => {
    const { certificate, key } = chainedIdentity;
    const tls = { ca: authority, key, cert: certificate + untrustedIdentity.certificate };
    const chains: unknown[] = [];
    await serve(server.url, (request) => {
      chains.push(...request.fields("client_tls").list("verified_chains"));
      return responseTo(request);
    }, { user: "auth", pass: "p", tls });
    await (await connect({ servers: server.url, tls })).close();
    assert.deepEqual(chains, [(certificate + chainAuthority).split(/(?=-----BEGIN)/)]);
  });
});

Deno.test("auth callout: a connection ends when the response's user expires", async () => {
  await withStillTime({ ...optionsFrom(config("", "APP: {}", 2)), ...HERE }, async (server, clock) => {
    const exp = Number(clock.wall() / 1_000_000_000n) + 5;
    await serve(server.url, (request) => responseTo(request, { user: { exp } }));
    const client = await logIn(server, "ann");
    await clock.advance(3_900);
    assert.deepEqual([await client.ask(""), client.closed], ["", false]);
    await clock.advance(1_100);
    assert.equal(await client.untilClosed(), "-ERR 'User Authentication Expired'\r\n");
  });
});

scenario("auth callout: a STAN client publishes in the account that the service names", async (fixture) => {
  Deno.writeTextFileSync(`${fixture.folder}/callout.conf`, config("", "APP: {}"));
  const { url } = await fixture.server(["-c", "callout.conf"]);
  await serve(url, (request) => responseTo(request, { user: { aud: "SPY" } }));
  const client = await fixture.client(url.replace("//", "//ann:s3cret@"), "ann");
  assert.ok(await client.publish("orders", "one"));
});
