/**
 * The JWTs of NATS operators, accounts and users: JSON that is signed by an nkey.
 * `@nats-io/jwt` is not used: the configuration reads JWTs in pure code, which imports no package.
 */
import { parseClientJson } from "../json/client_json.ts";
import { isObject } from "../json/unchecked_fields.ts";

/** The text is not a valid JWT. */
export class BadJwt extends Error {}

/** The claims that every JWT has. Times are seconds since 1970. */
export interface Claims {
  /** The public key of the signer. */
  readonly issuer: string;
  /** The public key that the JWT describes. */
  readonly subject: string;
  readonly audience: string;
  readonly name: string;
  readonly issuedAt: number;
  /** 0: never. */
  readonly expires: number;
  readonly notBefore: number;
  readonly kind: string;
  /** The format version of the claims. */
  readonly version: 1 | 2;
  /** The claims specific to {@link kind}. Their types are not checked. */
  readonly nats: Readonly<Record<string, unknown>>;
}

export interface Jwt {
  readonly text: string;
  readonly claims: Claims;
  /** The part of the text that is signed. */
  readonly signed: string;
  /** In base64. */
  readonly signature: string;
}

/** Parses a JWT without verifying its signature. Throws BadJwt. */
export function parseJwt(text: string): Jwt {
  const [head, body, signature, ...more] = text.trim().split(".");
  if (head === undefined || body === undefined || signature === undefined || more.length > 0) {
    throw new BadJwt("a JWT has three parts");
  }
  const { alg } = objectIn(head);
  if (alg !== "ed25519-nkey" && alg !== "ed25519") throw new BadJwt("the JWT is not signed by an nkey");
  const fields = objectIn(body);
  const nats = isObject(fields["nats"]) ? fields["nats"] : {};
  const word = (value: unknown) => typeof value === "string" ? value : "";
  const seconds = (value: unknown): number => {
    if (typeof value !== "number" && value !== undefined && value !== null) {
      throw new BadJwt("a time in the JWT is not a number");
    }
    return value ?? 0;
  };
  // A newer format may restrict in ways that are unknown here.
  if (Number(nats["version"]) > 2) throw new BadJwt("the JWT has a newer format than version 2");
  const claims: Claims = {
    issuer: word(fields["iss"]),
    subject: word(fields["sub"]),
    audience: word(fields["aud"]),
    name: word(fields["name"]),
    issuedAt: seconds(fields["iat"]),
    expires: seconds(fields["exp"]),
    notBefore: seconds(fields["nbf"]),
    kind: word(nats["type"] ?? fields["type"]),
    version: word(fields["type"]) === "" ? 2 : 1,
    nats,
  };
  // Version 1 signs the claims without the header.
  return { text: text.trim(), claims, signed: alg === "ed25519" ? body : `${head}.${body}`, signature };
}

/** Returns the unverified claims of a text that may not be a JWT. */
export function claimsIn(text: string): Claims | undefined {
  if (text === "") return undefined;
  try {
    return parseJwt(text).claims;
  } catch (cause) {
    if (cause instanceof BadJwt) return undefined;
    throw cause;
  }
}

/** Whether the text has the form of a user's JWT. An identity provider's token does not. */
export function isUserJwt(text: string): boolean {
  return claimsIn(text)?.kind === "user";
}

/** Returns the JWT in a file, which may have decorations such as `-----BEGIN NATS OPERATOR JWT-----`. */
export function jwtIn(file: string): string {
  return /-{3,}[^\n]*BEGIN[^\n]*JWT[^\n]*-{3,}\s*\n\s*(\S+)/i.exec(file)?.[1] ?? file.trim();
}

function objectIn(part: string): Record<string, unknown> {
  try {
    const binary = atob(part.replaceAll("-", "+").replaceAll("_", "/"));
    const bytes = Uint8Array.from(binary, (character) => character.charCodeAt(0));
    const value: unknown = parseClientJson(new TextDecoder().decode(bytes));
    if (isObject(value)) return value;
  } catch {
    // The error below omits the text, which may be a secret.
  }
  throw new BadJwt("the JWT holds no JSON");
}
