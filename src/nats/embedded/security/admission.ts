/** What a connection shows of itself, and the account and rights that it is admitted with. */
import type { Account } from "../delivery/mod.ts";
import type { PeerCertificate } from "../../../ports/network.ts";
import type { Awaitable, Millis } from "../../../protocol/units.ts";
import type { Permissions } from "./permissions.ts";

/** What a connection is told when its time is over, and the reason that the log and the pages have. */
export const USER_EXPIRED = ["User Authentication Expired", "Authentication Expired"] as const;
export const ACCOUNT_EXPIRED = ["Account Authentication Expired", "Authentication Expired"] as const;

/** How a peer connects, in the terms of `allowed_connection_types`. */
export type ConnectionType = "STANDARD" | "WEBSOCKET" | "LEAFNODE" | "LEAFNODE_WS";

/** What CONNECT says of who the client is; empty where it says nothing. */
export interface Credentials {
  readonly user: string;
  readonly password: string;
  readonly token: string;
  readonly nkey: string;
  /** Of the challenge in INFO, by that nkey, or the one that the token is for. */
  readonly signature: string;
  /** A user's token, where operators say who there is. */
  readonly jwt?: string;
}

/** What is known of a connection that wants in. */
export interface Applicant {
  readonly request: Credentials;
  /** The challenge that its INFO carried. */
  readonly nonce: string;
  /** What its TLS certificate says; `undefined` without one. */
  readonly certificate: PeerCertificate | undefined;
  /** Where it comes from. */
  readonly address?: string;
  /** Called before a refusal whose cause the log should name. The peer is never told. */
  readonly explain?: (reason: string) => void;
}

/** Decides who may come in. */
export interface Gate {
  /** Whether any credentials are configured, even if `no_auth_user` makes them optional. */
  readonly configured: boolean;
  /** Whether a connection must say who it is; what INFO calls `auth_required`. */
  readonly required: boolean;
  /** Whether INFO carries a challenge. */
  readonly challenges: boolean;
  /** The accounts whose users may connect, in the order of the configuration, as far as anybody knows. */
  readonly inhabited: readonly Account[];
  /** Whether there can be a user or key of this name. */
  knows(name: string): boolean;
  /** What the log says of refused credentials. */
  refusalOf(request: Credentials): string;
  /** The rights of a connection that has not said who it is; `undefined`: it must say so first. */
  anonymous(): Admission | undefined;
  /** Checks credentials; `undefined`: refused. */
  check(applicant: Applicant): Awaitable<Admission | undefined>;
  /** Whether some user of an account may connect and publish to a subject. */
  someoneMayPublish(subject: string, account: Account): boolean;
}

/** How this process's own connections say who they are. */
export interface OwnLogin {
  /** What is said to a server that gives this challenge. */
  answer(nonce: string): Partial<Credentials>;
  /** Of a client certificate, where there is one. */
  readonly certificate?: PeerCertificate;
  /** Where they name nobody: the accounts of which one is theirs; absent: any. */
  readonly homes?: readonly string[];
  /** The account that owns the stored data. A login that would end in another account is refused and changes nothing. */
  readonly owner?: string;
}

/** The account and rights that a connection was admitted with. */
export interface Admission {
  readonly account: Account;
  readonly permissions: Permissions | undefined;
  /** As monitoring shows it; empty when no credentials were asked for. */
  readonly user: string;
  /** Limits from the user's and the account's JWT. `Infinity` means unlimited, and 0 allows nothing. */
  readonly limits?: { readonly maxSubscriptions: number; readonly maxPayload: number };
  /** When it has to go, on the monotonic clock. */
  readonly until?: Millis;
}
