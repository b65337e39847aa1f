/** An auth callout service for any server, and the responses that must refuse a login. */
import assert from "node:assert/strict";
import { createAccount, createCurve, createServer, createUser, fromPublic, type KeyPair } from "@nats-io/nkeys";
import { connect, type Msg, type NatsConnection } from "@nats-io/transport-node";
import { parseJwt } from "../../../src/protocol/accounts/nats_jwt.ts";
import { Fields } from "../../../src/protocol/json/unchecked_fields.ts";
import type { Awaitable } from "../../../src/protocol/units.ts";
import { bytes } from "./mesh.ts";
import { token } from "./nats_credentials.ts";

export const VIOLATION = "-ERR 'Authorization Violation'\r\n";
export const SUBJECT = "$SYS.REQ.USER.AUTH";
export const [issuer, stranger, curve] = [createAccount(), createAccount(), createCurve()];

export function config(more = "", accounts = "APP: {}", timeout = 60): string {
  return `accounts {
    AUTH: { users: [{ user: auth, password: p }], exports: [{ stream: ">" }] }
    SPY: { imports: [{ stream: { account: AUTH, subject: ">" } }] }
    ${accounts}
  }
  authorization {
    timeout: ${timeout}
    auth_callout { issuer: ${issuer.getPublicKey()}, auth_users: [auth], account: AUTH, ${more} }
  }\n`;
}

/** How a response differs from one that admits the client to `APP`. */
export interface Change {
  readonly signer?: KeyPair;
  readonly response?: Record<string, unknown>;
  readonly error?: string;
  readonly userSigner?: KeyPair;
  readonly user?: Record<string, unknown>;
  readonly rights?: Record<string, unknown>;
}

export function responseTo(request: Fields, change: Change = {}): string {
  const key = fromPublic(request.text("user_nkey"));
  const jwt = token(change.userSigner ?? issuer, key, "user", change.rights ?? {}, { aud: "APP", ...change.user });
  const nats = change.error === undefined ? { jwt } : { error: change.error };
  const claims = { aud: request.fields("server_id").text("id"), ...change.response };
  return token(change.signer ?? issuer, key, "authorization_response", nats, claims);
}

/** Runs a service until the server closes. It does not respond if `decide` returns `undefined`. */
export async function serve(
  servers: string,
  decide: (request: Fields) => Awaitable<string | undefined>,
  login: object = { user: "auth", pass: "p" },
): Promise<NatsConnection> {
  const service = await connect({ servers, ...login, reconnect: false });
  service.subscribe(SUBJECT, {
    callback: (_, message) => void respond(message),
  });
  await service.flush();
  return service;

  async function respond(message: Msg): Promise<void> {
    const xkey = message.headers?.get("Nats-Server-Xkey") ?? "";
    const text = xkey === "" ? message.data : curve.open(message.data, xkey);
    const { claims, signed, signature } = parseJwt(new TextDecoder().decode(text ?? undefined));
    assert.ok(fromPublic(claims.issuer).verify(bytes(signed), Buffer.from(signature, "base64url")));
    const response = await decide(new Fields(claims.nats));
    if (response !== undefined) message.respond(xkey === "" ? response : curve.seal(bytes(response), xkey));
  }
}

export const userOf = (request: Fields): string => request.fields("connect_opts").text("user");

export const REFUSED: ReadonlyMap<string, Change> = new Map([
  ["an error", { error: "s3cret is wrong" }],
  ["another signer", { signer: stranger }],
  ["another server", { response: { aud: createServer().getPublicKey() } }],
  ["another user key", { response: { sub: createUser().getPublicKey() } }],
  ["an expired response", { response: { exp: 1 } }],
  ["a forged response", { signer: stranger, response: { iss: issuer.getPublicKey() } }],
  ["another issuer", { userSigner: stranger }],
  ["a forged user", { userSigner: stranger, user: { iss: issuer.getPublicKey() } }],
  ["another user", { user: { sub: createUser().getPublicKey() } }],
  ["an expired user", { user: { exp: 1 } }],
  ["an unknown account", { user: { aud: "NONE" } }],
  ["an issuer account", { rights: { issuer_account: issuer.getPublicKey() } }],
  ["another address", { rights: { src: ["10.0.0.0/8"] } }],
  ["another connection type", { rights: { allowed_connection_types: ["WEBSOCKET"] } }],
  ["a required proxy", { rights: { proxy_required: true } }],
  ["a mistyped permission", { rights: { pub: { deny: "a" } } }],
]);
