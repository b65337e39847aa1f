/** A table of user JWTs with the expected login result and permissions, and a check of it on any server. */
import { Buffer } from "node:buffer";
import assert from "node:assert/strict";
import { createAccount, createOperator, createUser, type KeyPair } from "@nats-io/nkeys";
import { NO_LIMITS, token } from "./nats_credentials.ts";
import { quietConnect, RawNatsClient } from "./raw_nats_client.ts";

const FREE = { pub: {}, sub: {}, subs: -1, data: -1, payload: -1 };
const now = Math.floor(Date.now() / 1000);

/** The commands that each user sends to probe its permissions. */
const COMMANDS = "SUB ok.x 1\r\nSUB no.x 2\r\nPUB ok.x 1\r\nx\r\nPUB me.ann 1\r\nx\r\nPUB no.x 1\r\nx\r\n";

interface Trial {
  readonly name: string;
  readonly jwt: string;
  readonly user: KeyPair;
  /** Whether the client signs the server's nonce. */
  readonly signs: boolean;
  /** The permissions that are denied; `undefined` if the login is refused. */
  readonly denied: readonly string[] | undefined;
}

const [operator, operatorSigner, outsider] = [createOperator(), createOperator(), createOperator()];
const trials: Trial[] = [];
const accounts: Record<string, string> = {};

function account(nats: object = {}, { by = operator, more = {} } = {}): KeyPair {
  const made = createAccount();
  accounts[made.getPublicKey()] = token(by, made, "account", { limits: NO_LIMITS, ...nats }, { name: "shop", ...more });
  return made;
}

function user(
  name: string,
  by: KeyPair,
  denied: Trial["denied"],
  { nats = FREE as object, more = {}, signs = true, of = by, key = createUser() } = {},
): void {
  const issuer = of === by ? {} : { issuer_account: of.getPublicKey() };
  const jwt = token(by, key, "user", { ...nats, ...issuer }, { name: "ann", iat: now, ...more });
  trials.push({ name, jwt, user: key, signs, denied });
}

const permissions = { pub: { allow: ["ok.>", "me.*"] }, sub: { deny: ["no.>"] } };
const limited = ['Subscription to "no.x"', 'Publish to "no.x"'];

const [signer, scoped] = [createAccount(), createAccount()];
const template = {
  ...FREE,
  pub: { allow: ["me.{{name()}}", "{{tag(dept)}}.x"] },
  sub: { deny: ["{{account-name()}}.x"] },
};
const plain = account({
  signing_keys: [
    signer.getPublicKey(),
    { kind: "user_scope", key: scoped.getPublicKey(), role: "clerk", template },
  ],
});
user("free", plain, []);
user("with permissions", plain, limited, { nats: { ...FREE, ...permissions } });
user("that signs nothing", plain, undefined, { signs: false });
user("with a bearer token", plain, [], { nats: { ...FREE, bearer_token: true }, signs: false });
user("that has expired", plain, undefined, { more: { exp: now - 10 } });
user("that will expire", plain, [], { more: { exp: now + 3_600 } });
user("of tomorrow", plain, undefined, { more: { nbf: now + 3_600 } });
user("of a signing key", signer, [], { of: plain });
user("of a stranger's signing key", createAccount(), undefined, { of: plain });
user("of an account that nobody knows", createAccount(), undefined);
user("of a scoped key", scoped, ['Publish to "no.x"'], { of: plain, nats: { tags: ["dept:ok"] } });
user("of a scoped key with permissions of its own", scoped, undefined, { of: plain, nats: permissions });
user("for browsers", plain, undefined, { nats: { ...FREE, allowed_connection_types: ["WEBSOCKET"] } });
user("for programs and browsers", plain, [], {
  nats: { ...FREE, allowed_connection_types: ["WEBSOCKET", "STANDARD"] },
});
user("from elsewhere", plain, undefined, { nats: { ...FREE, src: ["10.0.0.0/8"] } });
user("from here", plain, [], { nats: { ...FREE, src: ["10.0.0.0/8", "127.0.0.0/8"] } });
user("at no time", plain, undefined, { nats: { ...FREE, times: [{ start: "00:00:00", end: "00:00:00" }] } });

user("of an operator's signing key", account({}, { by: operatorSigner }), []);
user("of an account that another operator has signed", account({}, { by: outsider }), undefined);
user("of an account that has expired", account({}, { more: { exp: now - 10 } }), undefined);
user("with the account's permissions", account({ default_permissions: permissions }), limited);
user(
  "with a bearer token where none is taken",
  account({ limits: { ...NO_LIMITS, disallow_bearer: true } }),
  undefined,
  {
    nats: { ...FREE, bearer_token: true },
  },
);
const [gone, renewed] = [createUser(), createUser()];
const strict = account({ revocations: { [gone.getPublicKey()]: now + 10, [renewed.getPublicKey()]: now - 10 } });
user("that is revoked", strict, undefined, { key: gone });
user("that was revoked before its token", strict, [], { key: renewed });
user("of an account that has revoked all", account({ revocations: { "*": now + 10 } }), undefined);

/** A configuration whose operator covers all of these users. */
export const TRIED_OPERATOR = [
  `operator: ${token(operator, operator, "operator", { signing_keys: [operatorSigner.getPublicKey()] })}`,
  "resolver: MEMORY",
  `resolver_preload: ${JSON.stringify(accounts)}`,
  "",
].join("\n");

export async function tryUsers(port: number): Promise<void> {
  const seen: string[] = [];
  for (const { name, jwt, user, signs } of trials) {
    const client = await RawNatsClient.connect(port);
    const signature = user.sign(new TextEncoder().encode(String(client.info["nonce"])));
    const sig = signs ? { sig: Buffer.from(signature).toString("base64url") } : {};
    const heard = await client.ask(quietConnect({ jwt, ...sig }) + COMMANDS);
    const denied = [...heard.matchAll(/Permissions Violation for (.*)'/g)].map((match) => match[1]!);
    seen.push(`${name}: ${/Authorization Violation/i.test(heard) ? "refused" : denied.join()}`);
    await client.close();
  }
  assert.deepEqual(seen, trials.map(({ name, denied }) => `${name}: ${denied?.join() ?? "refused"}`));
}
