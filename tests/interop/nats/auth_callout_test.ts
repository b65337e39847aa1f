/**
 * One auth callout service admits and refuses the same clients here as on nats-server. In a cluster the service and the
 * clients use different servers.
 */
import assert from "node:assert/strict";
import { encodeAuthorizationResponse, encodeUser } from "@nats-io/jwt";
import { createAccount, createUser, type KeyPair } from "@nats-io/nkeys";
import { connect, jwtAuthenticator, type NatsConnection, wsconnect } from "@nats-io/transport-node";
import type { Fields } from "../../../src/protocol/json/unchecked_fields.ts";
import { findOracle } from "../../differential/servers.ts";
import { type Change, config, curve, issuer, REFUSED, responseTo } from "../../support/nats/callout_service.ts";
import { serve, stranger, userOf } from "../../support/nats/callout_service.ts";
import { authority, certificatePath, chainedIdentity } from "../../support/certificates.ts";
import { eventually } from "../../support/deadline.ts";
import { token } from "../../support/nats/nats_credentials.ts";
import { Operator } from "../../support/nats/operator.ts";
import { freePorts } from "../../support/ports.ts";
import { type Scenario, scenario } from "../../support/scenario.ts";

const oracle = findOracle();
const [operator, serviceKey, allowed] = [new Operator(), createUser(), createAccount()];
const TLS = { ca: authority, cert: chainedIdentity.certificate, key: chainedIdentity.key };
const VIOLATION = "Authorization Violation";

interface Mode {
  readonly config: string;
  readonly login: object;
  /** Signs the users that are admitted. */
  readonly userSigner: KeyPair;
  readonly refused: ReadonlyMap<string, Change>;
  /** The responses that only this server refuses. */
  readonly stricter: readonly string[];
}

const UNCHECKED_RIGHTS = ["another address", "another connection type"];
const without = (...names: string[]) => new Map([...REFUSED].filter(([name]) => !names.includes(name)));
const PLAIN = { login: { user: "auth", pass: "p" }, userSigner: issuer };
const MODES: Readonly<Record<string, Mode>> = {
  "a configuration file": {
    ...{ ...PLAIN, config: config("", "APP: {}", 1), refused: REFUSED },
    stricter: ["another signer", ...UNCHECKED_RIGHTS],
  },
  "encryption": {
    ...{ ...PLAIN, config: config(`xkey: ${curve.getPublicKey()}`, "APP: {}", 1), refused: without("another signer") },
    stricter: UNCHECKED_RIGHTS,
  },
  "operator mode": {
    config: operator.config([
      [issuer, {
        authorization: { auth_users: [serviceKey.getPublicKey()], allowed_accounts: [allowed.getPublicKey()] },
      }],
      [allowed, {}],
      [stranger, {}],
    ]) + `authorization { timeout: 1 }
      default_sentinel: ${token(issuer, createUser(), "user", { bearer_token: true, subs: -1, payload: -1 })}`,
    login: {
      authenticator: jwtAuthenticator(
        token(issuer, serviceKey, "user", { subs: -1, payload: -1 }),
        serviceKey.getSeed(),
      ),
    },
    userSigner: allowed,
    refused: new Map([
      ...without("an unknown account", "an issuer account"),
      ["a claimed account", { userSigner: stranger, rights: { issuer_account: allowed.getPublicKey() } }],
    ]),
    stricter: UNCHECKED_RIGHTS,
  },
};

/** Starts the servers. Returns the service's URL, and the client and WebSocket URLs of the last server. */
async function start(test: Scenario, text: string, size: number, path?: string): Promise<[string, string, string]> {
  const files = { cert_file: "server.pem", key_file: "server.key", ca_file: "chain_authority.pem" };
  const tls = Object.entries(files).map(([key, file]) => `${key}: "${certificatePath(file)}"`);
  const [route, ...webSockets] = freePorts(size + 1);
  const urls = await Promise.all(webSockets.map((port, i) => {
    const file = `${test.folder}/${port}.conf`;
    const routing = i === 0 ? `port: ${route}` : `port: -1, routes: ["nats://127.0.0.1:${route}"]`;
    Deno.writeTextFileSync(
      file,
      `${text}
      listen: "127.0.0.1:-1"
      tls { ${tls}, verify: true, timeout: 30 }
      websocket { listen: "127.0.0.1:${port}", no_tls: true }
      ${size > 1 ? `cluster { name: c, host: 127.0.0.1, ${routing} }` : ""}`,
    );
    if (path !== undefined) return test.launch(["-c", file], { command: [path] }).natsUrl();
    return test.launch(["-c", file, ...text.startsWith("operator") ? [] : ["-cluster_id", `c${i}`]]).natsUrl();
  }));
  return [String(urls[0]), String(urls.at(-1)), `ws://127.0.0.1:${webSockets.at(-1)}`];
}

/** The response of a service that is written with `@nats-io/jwt`. */
async function admitted(request: Fields, { userSigner }: Mode, exp?: number): Promise<string> {
  const [key, server] = [request.text("user_nkey"), request.fields("server_id").text("id")];
  const jwt = await encodeUser("ann", key, userSigner, { pub: { deny: ["a"] } }, { aud: "APP", ...exp && { exp } });
  return await encodeAuthorizationResponse(key, server, issuer, { jwt }, {});
}

/** Returns what the server does in each case. */
async function outcomesOf(test: Scenario, mode: Mode, size: number, path?: string): Promise<Map<string, unknown>> {
  const [serviceUrl, url, webSocketUrl] = await start(test, mode.config, size, path);
  const outcomes = new Map<string, unknown>();
  const requests = new Map<string, Fields>();
  const late = Promise.withResolvers<void>();
  let first = "";
  const special = new Map<string, (request: Fields) => Promise<string | undefined>>([
    ["a replay", async () => first],
    ["no text", async () => ""],
    ["no JWT", async () => "yes"],
    ["no response", async () => undefined],
    ["a late response", (request) => late.promise.then(() => admitted(request, mode))],
  ]);
  const service = await serve(serviceUrl, async (request) => {
    const user = userOf(request);
    requests.set(user, request);
    if (user === "a vanishing service") return void service.close();
    if (mode.refused.has(user)) return responseTo(request, mode.refused.get(user));
    if (special.has(user)) return special.get(user)?.(request);
    const response = await admitted(request, mode, user === "expiring" ? Math.ceil(Date.now() / 1_000) + 1 : undefined);
    first ||= response;
    return response;
  }, { ...mode.login, tls: TLS });
  test.finally(() => service.close());
  const events: string[] = [];
  service.subscribe("$SYS.ACCOUNT.CLIENT.AUTH.ERR", {
    callback: (_, message) => void events.push(message.json<{ client: { name: string } }>().client.name),
  });
  const open = async (user: string, isWebSocket = false): Promise<NatsConnection> => {
    const login = { user, pass: "s3cret", name: user, reconnect: false };
    const client = isWebSocket
      ? await wsconnect({ servers: webSocketUrl, ...login })
      : await connect({ servers: url, tls: TLS, ...login });
    test.closeAtEnd(client);
    return client;
  };
  const logIn = (user: string, isWebSocket = false): Promise<string> =>
    open(user, isWebSocket).then(() => "admitted", (error: Error) => error.message);

  const ann = await eventually(() => open("ann").catch(() => undefined), "the service's interest");
  // Over TLS the client library notices the close only at its next ping.
  const expiring = await open("expiring", true);
  outcomes.set("permissions", await ann.request("a").catch((error: Error) => error.message));
  outcomes.set("WebSocket", [await logIn("browser", true), await logIn("an error", true)]);
  for (const user of mode.refused.keys()) outcomes.set(user, await logIn(user));
  await Promise.all([...special.keys()].map(async (user) => outcomes.set(user, await logIn(user))));
  late.resolve();
  const refused = [...outcomes].filter(([, outcome]) => outcome === VIOLATION).map(([user]) => user);
  await eventually(() => refused.every((user) => events.includes(user)) || undefined, "an event for each refusal");
  outcomes.set("expiry", (await expiring.closed())?.message);
  for (const user of ["a vanishing service", "no service"]) outcomes.set(user, await logIn(user));
  outcomes.set("an admitted client without a service", await ann.flush().then(() => "stays"));
  for (const user of ["ann", "browser"]) outcomes.set(`the request for ${user}`, viewOf(requests.get(user)));
  return outcomes;
}

/** The members of a request that do not depend on the server's identity or its choice of cipher. */
function viewOf(request: Fields | undefined): object {
  assert.ok(request !== undefined);
  const [client, login, tls] = [
    request.fields("client_info"),
    request.fields("connect_opts"),
    request.fields("client_tls"),
  ];
  return {
    client: ["host", "name", "name_tag", "kind", "type"].map((name) => client.text(name)),
    hasUser: client.text("user") !== "",
    login: ["user", "pass", "name", "lang", "version"].map((name) => login.text(name)),
    tls: [tls.text("version"), tls.text("cipher").slice(0, 4), tls.list("verified_chains"), tls.list("certs")],
  };
}

for (const [name, mode] of Object.entries(MODES)) {
  for (const size of [1, 2]) {
    scenario(`auth callout with ${name} on ${size} server(s) decides as on nats-server`, async (test) => {
      const [ours, theirs] = [await outcomesOf(test, mode, size), await outcomesOf(test, mode, size, oracle)];
      for (const user of mode.refused.keys()) assert.equal(ours.get(user), VIOLATION, user);
      for (const user of mode.stricter) ours.set(user, "admitted");
      assert.deepEqual(Object.fromEntries(ours), Object.fromEntries(theirs));
    }, { ignore: oracle === undefined });
  }
}
