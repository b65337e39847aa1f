/** Verifies an authorization response. Refusals have nats-server's texts, which events carry. */
import { BadJwt, type Jwt, parseJwt } from "../../../protocol/accounts/nats_jwt.ts";
import { isPublicKey } from "../../../protocol/accounts/nkeys.ts";
import { Fields } from "../../../protocol/json/unchecked_fields.ts";
import { SERVICE_ERROR, type Verifier } from "../security/mod.ts";

export interface Expectation {
  readonly serverId: string;
  readonly userKey: string;
  /** Seconds since 1970. */
  readonly now: number;
  readonly verify: Verifier;
  /** Whether this key, which claims to sign for `account` unless that is empty, may sign the response. */
  maySign(key: string, account: string): boolean;
}

/** Returns the user's JWT, whose signature is valid but whose issuer is not checked yet, or the reason to refuse. */
export function userIn(text: string, expected: Expectation): Jwt | string {
  const response = signedJwt(text, "authorization_response", expected);
  if (typeof response === "string") return `Authorization response had validation errors: ${response}`;
  const { subject, audience, issuer, nats } = response.claims;
  const fields = new Fields(nats);
  if (subject !== expected.userKey) return "Auth callout violation: auth callout response is not for expected user";
  if (audience !== expected.serverId) return "Auth callout violation: auth callout response is not for server";
  if (!expected.maySign(issuer, fields.text("issuer_account"))) return "Auth callout signing key is unknown";
  if (fields.text("error") !== "") return SERVICE_ERROR + fields.text("error");
  const user = signedJwt(fields.text("jwt"), "user", expected);
  if (typeof user === "string") return `Error validating user JWT: ${user}`;
  if (user.claims.subject === expected.userKey) return user;
  return `Expected authorized user of "${expected.userKey}" but got ${JSON.stringify(user.claims.subject)}`;
}

function signedJwt(text: string, kind: string, { now, verify }: Expectation): Jwt | string {
  let jwt: Jwt;
  try {
    jwt = parseJwt(text);
  } catch (cause) {
    if (cause instanceof BadJwt) return cause.message;
    throw cause;
  }
  const { issuer, expires, notBefore } = jwt.claims;
  if (jwt.claims.kind !== kind) return `the claim is not of type "${kind}"`;
  if (!isPublicKey(issuer, "account") || !verify(issuer, jwt.signed, jwt.signature)) {
    return "claim failed signature verification";
  }
  if (expires !== 0 && now > expires) return "claim is expired";
  return notBefore > now ? "claim is not yet valid" : jwt;
}
