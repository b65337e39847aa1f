/** The input and the result of authentication. */
import type { Account } from "../delivery/mod.ts";
import type { PeerCertificate, TlsInfo } from "../../../ports/network.ts";
import type { Awaitable, Millis } from "../../../protocol/units.ts";
import type { Claims } from "../../../protocol/accounts/nats_jwt.ts";
import type { Fields } from "../../../protocol/json/unchecked_fields.ts";
import type { PermissionRules } from "../embedded_nats_options.ts";
import type { Permissions } from "./permissions.ts";

/** The `-ERR` text and the close reason for expired credentials. */
export const USER_EXPIRED = ["User Authentication Expired", "Authentication Expired"] as const;
export const ACCOUNT_EXPIRED = ["Account Authentication Expired", "Authentication Expired"] as const;
export const USER_REVOKED = ["User Authentication Revoked", "Credentials Revoked"] as const;

/** The explanation of a refusal that a connected client is told of with {@link USER_REVOKED}. */
export const REVOCATION = "the user is revoked";

export const PROXY_REQUIRED = 'Proxy connection required: "proxy_required" is set, and no trusted proxy has signed';

export const PROXY_NOT_TRUSTED = 'Proxy is not trusted: no key of "proxies" has made the signature';

/** Returns the reason that monitoring and events give for a refused login, from its explanation. */
export function closeReasonOf(explanation: string): string {
  if (explanation === PROXY_REQUIRED) return "Proxy Required";
  return explanation === PROXY_NOT_TRUSTED ? "Proxy Not Trusted" : "Authentication Failure";
}

/** How a peer connects, in the terms of `allowed_connection_types`. */
export type ConnectionType = "STANDARD" | "WEBSOCKET" | "LEAFNODE" | "LEAFNODE_WS" | "MQTT" | "MQTT_WS";

/** The credentials in CONNECT. Absent ones are empty. */
export interface Credentials {
  readonly user: string;
  readonly password: string;
  /** The password of an MQTT client, if its text loses bytes. It is also its token. */
  readonly passwordBytes?: Uint8Array | undefined;
  readonly token: string;
  readonly nkey: string;
  /** The signature of the nonce, by `nkey` or by the subject of the JWT. */
  readonly signature: string;
  /** The user's JWT, in operator mode. */
  readonly jwt?: string;
  /** A proxy's signature of the nonce. */
  readonly proxySignature?: string;
}

/** A connection, as an auth callout request describes it. */
export interface LoginPeer {
  readonly id: number;
  readonly kind: "Client" | "Leafnode";
  readonly type: "nats" | "websocket" | "mqtt" | "";
  readonly mqttClientId?: string;
  readonly name: string;
  readonly lang: string;
  readonly version: string;
  readonly protocol: number;
  readonly tls: TlsInfo | undefined;
}

/** A connection's attempt to log in. */
export interface LoginAttempt {
  readonly request: Credentials;
  /** The nonce that its INFO carried. */
  readonly nonce: string;
  /** Its TLS certificate, if it presented one. */
  readonly certificate: PeerCertificate | undefined;
  /** Absent for the in-process buses. */
  readonly peer?: LoginPeer;
  /** Its IP address. */
  readonly address?: string;
  /** See {@link Admission.matchedHash}. */
  readonly matchedHash?: string | undefined;
  /** Whether a trusted proxy has signed the nonce. */
  readonly isProxied?: boolean;
  /** Called before a refusal whose cause the log should name. The peer is never told. */
  readonly explain?: (reason: string) => void;
  /** Closes the connection without an error, because the login cannot be decided now. Clients give up after refusals. */
  readonly postpone?: (reason: string) => void;
}

/** An earlier login, without its secret. */
export interface StoredLogin {
  readonly user: string;
  readonly account: Account;
  /** If a JWT has granted it: `issuer`, `subject`, `issuedAt`, `name`, `tags`, `bearer_token`, and the permissions. */
  readonly claims: Fields | undefined;
  /** See {@link Admission.isBearer}. */
  readonly isBearer?: boolean;
}

/** Authenticates the connections of one port. */
export interface Authenticator {
  /** Whether any credentials are configured, even if `no_auth_user` makes them optional. */
  readonly configured: boolean;
  /** Whether credentials are required: `auth_required` in INFO. */
  readonly required: boolean;
  /** Whether INFO carries a nonce. */
  readonly challenges: boolean;
  /** The accounts that are known to have users, in the order of the configuration. */
  readonly accountsWithUsers: readonly Account[];
  /** Whether a user or key of this name may exist. */
  knows(name: string): boolean;
  /** Returns the log text for refused credentials. */
  refusalOf(request: Credentials): string;
  /** Returns the rights of a connection without credentials, or `undefined` if credentials are required. */
  anonymous(): Admission | undefined;
  /** Checks credentials. Returns `undefined` for a refusal. */
  check(attempt: LoginAttempt): Awaitable<Admission | undefined>;
  /**
   * Returns the rules that an earlier MQTT login has now, or `undefined` if its user is gone or can no longer log in
   * with MQTT. A changed password does not count, because the user can return with the new one.
   */
  recall(login: StoredLogin): PermissionRules | undefined;
  /** Whether some user of an account may connect and publish to a subject. */
  someoneMayPublish(subject: string, account: Account): boolean;
}

/** The credentials of the in-process buses. */
export interface OwnLogin {
  /** Returns the credentials for a nonce. */
  respond(nonce: string): Partial<Credentials>;
  /** The client certificate, if there is one. */
  readonly certificate?: PeerCertificate;
  /** The accounts that a login without credentials may end in; any by default. */
  readonly homes?: readonly string[];
  /** The account that owns the stored data. A login that would end in another account is refused and changes nothing. */
  readonly owner?: string;
  /** Whether a login that would end in this account is refused. */
  isBarred?(account: string): boolean;
}

/** The account and rights that a connection was admitted with. */
export interface Admission {
  /** The public key of the trusted proxy that has vouched for the login. */
  readonly proxyKey?: string;
  readonly account: Account;
  readonly permissions: Permissions | undefined;
  /** The name in monitoring; empty if no credentials were required. */
  readonly user: string;
  /** Limits from the user's and the account's JWT. `Infinity` means unlimited, and 0 allows nothing. */
  readonly limits?: { readonly maxSubscriptions: number; readonly maxPayload: number };
  /** The hash that the password has matched. A reload does not compute it again, so that new rights apply at once. */
  readonly matchedHash?: string;
  /** The claims of the JWT that has granted the login. */
  readonly claims?: Claims;
  /** Whether the login has relied on `bearer_token`, instead of a signature. */
  readonly isBearer?: boolean;
  /** The scope of the key that has signed the user. A change closes the connection. */
  readonly scope?: string | undefined;
  /** When the credentials expire, on the monotonic clock. */
  readonly until?: Millis;
  /** Set after an auth callout. Applies its response to the current accounts, without asking the service again. */
  readonly review?: () => Promise<Admission | undefined>;
}
