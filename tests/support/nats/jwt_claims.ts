/**
 * The claims of user and account JWTs (nats-io/jwt 2.8) and their effect on one login, for any server. Signatures,
 * signing keys and revocations are varied in `user_trials.ts`; the effect of imports and exports in
 * `operators_test.ts`.
 */
import { Buffer } from "node:buffer";
import { createAccount, createUser } from "@nats-io/nkeys";
import { NO_LIMITS, token } from "./nats_credentials.ts";
import { Operator } from "./operator.ts";
import { quietConnect, RawNatsClient } from "./raw_nats_client.ts";

interface Claims {
  readonly user?: object;
  readonly account?: object;
  readonly limits?: object;
  /** The template of the scoped signing key that signs the user. */
  readonly scope?: object;
  /** Members outside `nats` in the user's JWT. */
  readonly top?: Record<string, unknown>;
}

/**
 * `outcome` is what {@link tryClaims} reports. `natsServer` is the outcome there, if it differs; `null` if it varies.
 */
type Row = readonly [claim: string, claims: Claims, outcome: string, natsServer?: string | null];

/** Subscribes twice, and publishes one byte to each subject. */
const COMMANDS = "SUB a 1\r\nSUB of-ann 2\r\nPUB a 1\r\nx\r\nPUB of-ann 1\r\nx\r\n";
const ALL = "a; of-ann";
const REFUSED = "Authorization Violation";
const NO_PUBLISH = 'a; Permissions Violation for Publish to "of-ann"';
const NO_SUBSCRIBE = 'Permissions Violation for Subscription to "of-ann"; a';
const NO_MORE = "maximum subscriptions exceeded";
const TOO_LARGE = "Maximum Payload Violation";

const FREE = { subs: -1, data: -1, payload: -1 };
const now = Math.floor(Date.now() / 1000);
const user = createUser();
const stream = (subject: string) => ({ subject, type: "stream" });
const imported = { ...stream("news"), account: createAccount().getPublicKey() };

const ROWS: readonly Row[] = [
  ["no restriction", {}, ALL],
  ["exp", { top: { exp: now - 10 } }, REFUSED],
  ["exp of the wrong type", { top: { exp: "soon" } }, REFUSED],
  ["nbf", { top: { nbf: now + 3_600 } }, REFUSED],
  ["aud has no effect", { top: { aud: "others" } }, ALL],
  ["version", { top: { nats: { ...FREE, type: "user", version: 3 } } }, REFUSED],
  ["pub.allow", { user: { pub: { allow: ["a"] } } }, NO_PUBLISH],
  ["pub.deny", { user: { pub: { deny: ["of-ann"] } } }, NO_PUBLISH],
  ["pub.deny of the wrong type", { user: { pub: { deny: { a: true } } } }, REFUSED],
  ["pub.deny in other case", { user: { pub: { Deny: ["of-ann"] } } }, REFUSED, NO_PUBLISH],
  ["pub.deny with a queue", { user: { pub: { deny: ["a q"] } } }, REFUSED],
  ["sub.allow", { user: { sub: { allow: ["a", "b q"] } } }, NO_SUBSCRIBE],
  ["sub.deny", { user: { sub: { deny: ["of-ann"] } } }, NO_SUBSCRIBE],
  ["resp", { user: { pub: { allow: ["a"] }, resp: { max: 1, ttl: 0 } } }, NO_PUBLISH],
  ["src", { user: { src: ["10.0.0.0/8"] } }, REFUSED],
  ["src without a length", { user: { src: ["10.0.0.0/"] } }, REFUSED],
  ["src with one invalid range", { user: { src: ["127.0.0.0/8", "x"] } }, REFUSED],
  ["times", { user: { times: [{ start: "00:00:00", end: "00:00:00" }] } }, REFUSED],
  ["times that are invalid", { user: { times: [{ start: "00:00:00", end: "47:59:59" }] } }, REFUSED],
  ["times_location", { user: { times_location: "Nowhere/AtAll" } }, REFUSED],
  ["subs", { user: { subs: 1 } }, `${NO_MORE}; a`],
  ["subs of 0", { user: { subs: 0 } }, `${NO_MORE}; ${NO_MORE}`, null],
  ["payload", { user: { payload: 1 } }, ALL],
  ["payload of 0", { user: { payload: 0 } }, TOO_LARGE],
  ["data has no effect", { user: { data: 1 } }, ALL],
  ["bearer_token", { user: { bearer_token: true } }, ALL],
  ["proxy_required", { user: { proxy_required: true } }, REFUSED],
  ["allowed_connection_types", { user: { allowed_connection_types: ["MQTT"] } }, REFUSED],
  ["scope: a template inside a token", { scope: { pub: { deny: ["of-{{name()}}"] } } }, NO_PUBLISH],
  ["scope: a template with spaces", { scope: { sub: { deny: ["of-{{ name() }}"] } } }, NO_SUBSCRIBE],
  ["scope: an unknown template", { scope: { pub: { allow: ["a", "{{role()}}"] } } }, REFUSED],
  ["scope: a missing tag in a deny list", { scope: { pub: { deny: ["x-{{tag(dept)}}"] } } }, REFUSED],
  ["scope: absent limits", { scope: {} }, ALL],
  ["scope: subs", { scope: { subs: 1 } }, `${NO_MORE}; a`],
  ["scope: proxy_required", { scope: { proxy_required: true } }, REFUSED, ALL],
  ["scope: a user with rights of its own", { scope: {}, user: { times_location: "UTC" } }, REFUSED],
  ["limits.subs", { limits: { subs: 1 } }, `${NO_MORE}; a`],
  ["limits.subs of 0", { limits: { subs: 0 } }, `${NO_MORE}; ${NO_MORE}`, null],
  ["limits.payload of 0", { limits: { payload: 0 } }, TOO_LARGE],
  ["limits.conn", { limits: { conn: 0 } }, "maximum account active connections exceeded"],
  ["limits.disallow_bearer", { limits: { disallow_bearer: true }, user: { bearer_token: true } }, REFUSED],
  ["limits.imports", { limits: { imports: 0 }, account: { imports: [imported] } }, REFUSED],
  ["limits.exports", { limits: { exports: 1 }, account: { exports: [stream("x"), stream("y")] } }, REFUSED],
  ["limits.exports that is kept", { limits: { exports: 1 }, account: { exports: [stream("x.*")] } }, ALL],
  ["limits.wildcards", { limits: { exports: 1, wildcards: false }, account: { exports: [stream("x.*")] } }, REFUSED],
  ["exports of an unknown type", { account: { exports: [{ subject: "x", type: "both" }] } }, REFUSED],
  ["signing_keys of an unknown kind", { account: { signing_keys: [{ kind: "other" }] } }, REFUSED],
  ["revocations", { account: { revocations: { [user.getPublicKey()]: now + 86_400 } } }, REFUSED],
  ["revocations of the wrong type", { account: { revocations: { "*": "now" } } }, REFUSED],
  ["default_permissions", { account: { default_permissions: { pub: { deny: ["of-ann"] } } } }, NO_PUBLISH],
  // nats-server does not map what arrives in the same packet as CONNECT.
  ["mappings", { account: { mappings: { "of-ann": [{ subject: "a" }] } } }, "a; a", null],
  ["mappings that are invalid", { account: { mappings: { a: [{ subject: "b", weight: 101 }] } } }, REFUSED],
  // No callout service listens, so the connection is closed without an error. nats-server waits and then refuses.
  ["authorization", { account: { authorization: { auth_users: [createUser().getPublicKey()] } } }, "", null],
  ["authorization.auth_users", { account: { authorization: { auth_users: [user.getPublicKey()] } } }, ALL],
  ["trace and cluster_traffic have no effect", { account: { trace: { dest: "t" }, cluster_traffic: "owner" } }, ALL],
];

const operator = new Operator();
const logins = ROWS.map(([claim, claims, outcome, natsServer = outcome]) => {
  const [account, signer] = [createAccount(), createAccount()];
  const { scope } = claims;
  const keys = scope &&
    { signing_keys: [{ kind: "user_scope", key: signer.getPublicKey(), role: "r", template: scope }] };
  const rights = { ...scope === undefined ? FREE : { issuer_account: account.getPublicKey() }, ...claims.user };
  return {
    ...{ claim, outcome, natsServer },
    account: [account, { limits: { ...NO_LIMITS, ...claims.limits }, ...keys, ...claims.account }] as const,
    jwt: token(scope === undefined ? account : signer, user, "user", rights, { name: "ann", ...claims.top }),
  };
});

/** The accounts' JWTs by public key, for a resolver: nats-server refuses to preload an invalid one. */
export const CLAIMED_ACCOUNTS: ReadonlyMap<string, string> = new Map(
  logins.map(({ account: [key, nats] }) => [key.getPublicKey(), operator.account(key, nats)]),
);

/** Returns a configuration that trusts the accounts' operator and finds them with `resolver`. */
export function claimsConfig(resolver: string): string {
  return operator.config([], resolver);
}

/** Logs in once per row. An outcome lists the errors and the subjects of the messages that the client gets. */
export async function tryClaims(
  port: number,
  server: "outcome" | "natsServer",
): Promise<{ readonly actual: string[]; readonly expected: string[] }> {
  const [actual, expected]: [string[], string[]] = [[], []];
  for (const login of logins.filter((each) => each[server] !== null)) {
    const client = await RawNatsClient.connect(port);
    const sig = Buffer.from(user.sign(new TextEncoder().encode(String(client.info["nonce"])))).toString("base64url");
    const received = await client.ask(quietConnect({ jwt: login.jwt, sig }) + COMMANDS);
    await client.close();
    const events = [...received.matchAll(/^(?:MSG (\S+)|-ERR '(.*)')/gm)].map(([, subject, error]) => subject ?? error);
    actual.push(`${login.claim}: ${events.join("; ")}`);
    expected.push(`${login.claim}: ${login[server]}`);
  }
  return { actual, expected };
}
