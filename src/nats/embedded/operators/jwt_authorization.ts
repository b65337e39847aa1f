/** Authenticates users by a JWT that their account has signed. A claim that cannot be enforced refuses the login. */
import type { Clock } from "../../../ports/clock.ts";
import { BadJwt, type Jwt, parseJwt } from "../../../protocol/nats_jwt.ts";
import { Fields } from "../../../protocol/unchecked_fields.ts";
import type { Account } from "../delivery/mod.ts";
import type { PermissionRules } from "../embedded_nats_options.ts";
import type { Admission, Authenticator, ConnectionType, LoginAttempt } from "../security/mod.ts";
import { Permissions, withoutReserved } from "../security/mod.ts";
import { type AccountClaims, isCurrent, isRevoked, limitOf } from "./account_claims.ts";
import type { ClaimedAccounts } from "./claimed_accounts.ts";
import { isAddressWithin } from "./address_ranges.ts";
import { USER_CLAIMS } from "./claim_types.ts";
import { secondsLeft } from "./times_of_day.ts";
import { rulesOf } from "./user_rules.ts";

/** Only servers may publish auth callout requests. */
const CALLOUT_SUBJECT = "$SYS.REQ.USER.AUTH";

export interface JwtAuthorizationDependencies {
  readonly clock: Clock;
  readonly accounts: ClaimedAccounts;
  account(name: string): Account;
  /** Resolves when the cluster is ready for the requests of the account's clients. */
  served(name: string): Promise<void> | undefined;
  readonly connectionType: ConnectionType;
  /** See {@link AuthorizationOptions.reserved}. */
  readonly reserved: string | undefined;
}

export class JwtAuthorization implements Authenticator {
  readonly configured = true;
  readonly required = true;
  readonly challenges = true;
  readonly accountsWithUsers = [];
  readonly #deps: JwtAuthorizationDependencies;

  constructor(deps: JwtAuthorizationDependencies) {
    this.#deps = deps;
  }

  /** The server has no list of users, so any name may exist. */
  knows(): boolean {
    return true;
  }

  refusalOf(): string {
    return "authentication error";
  }

  anonymous(): undefined {
    return undefined;
  }

  /** The server cannot know which JWTs have been issued. */
  someoneMayPublish(): boolean {
    return true;
  }

  async check(attempt: LoginAttempt): Promise<Admission | undefined> {
    let result: Admission | string | undefined;
    try {
      const jwt = parseJwt(attempt.request.jwt ?? "");
      const account = await this.#issuingAccount(jwt);
      result = account && await this.#admit(jwt, account, attempt);
    } catch (cause) {
      if (cause instanceof RangeError) result = cause.message;
      else if (!(cause instanceof BadJwt)) throw cause;
    }
    if (typeof result !== "string") return result;
    attempt.explain?.(result);
    return undefined;
  }

  /** Returns the trusted account that has signed the user's JWT, if there is one. */
  async #issuingAccount({ claims, signed, signature }: Jwt): Promise<AccountClaims | undefined> {
    const { accounts } = this.#deps;
    const key = new Fields(claims.nats).text("issuer_account") || claims.issuer;
    if (claims.kind !== "user" || !claims.subject.startsWith("U") || !isCurrent(claims, accounts.now)) return undefined;
    if (!accounts.admits(key)) return undefined;
    const verify = await accounts.verifier();
    if (!verify(claims.issuer, signed, signature)) return undefined;
    await accounts.find(key);
    await this.#deps.served(key);
    // The account may have changed meanwhile.
    const account = accounts.get(key);
    if (account === undefined || !isCurrent(account.jwt.claims, accounts.now)) return undefined;
    return account.signers.has(claims.issuer) ? account : undefined;
  }

  /** Applies the claims of an authentic JWT. Returns the reason for a refusal as a string. */
  async #admit({ claims }: Jwt, account: AccountClaims, attempt: LoginAttempt): Promise<Admission | string> {
    const { accounts, clock } = this.#deps;
    const invalid = USER_CLAIMS(claims.nats, "nats");
    if (invalid !== undefined) return `the user's JWT is invalid: ${invalid}`;
    const own = new Fields(claims.nats);
    const scope = account.signers.get(claims.issuer);
    if (scope !== undefined && hasOwnRights(own)) {
      return "a user of a scoped signing key must have no rights of its own";
    }
    const rights = scope ?? own;
    if (!rights.isSet("bearer_token")) {
      const verify = await accounts.verifier();
      if (!verify(claims.subject, attempt.nonce, attempt.request.signature)) return "the nonce is not signed";
    } else if (!account.takesBearers) return "the account does not allow bearer tokens";
    if (isRevoked(account.revoked, claims.subject, claims.issuedAt)) return "the user is revoked";
    if (account.calloutUsers.length > 0 && !account.calloutUsers.includes(claims.subject)) {
      return 'the account requires an auth callout, which this server does not support: remove its "authorization"';
    }
    const restriction = this.#connectionFault(rights, attempt);
    if (restriction !== undefined) return restriction;
    const allowedTime = secondsLeft(rights, clock.wall());
    if (allowedTime <= 0) return 'the time of day is outside the user\'s "times"';
    const values = { name: claims.name, subject: claims.subject, tags: own.texts("tags"), account };
    const rules = rulesOf(rights, scope === undefined ? undefined : values) ?? account.defaultPermissions;
    const seconds = Math.min(allowedTime, claims.expires === 0 ? Infinity : claims.expires - accounts.now);
    // A limit that is absent is 0 in a user's own JWT, and unlimited in a scope or in a JWT of version 1.
    const limit = (name: string) =>
      !rights.has(name) && (scope !== undefined || claims.version === 1) ? Infinity : limitOf(rights, name);
    return {
      account: this.#deps.account(account.key),
      permissions: this.#permissions(rules, account),
      user: claims.subject,
      limits: {
        maxSubscriptions: Math.min(limit("subs"), account.connectionLimits.maxSubscriptions),
        maxPayload: Math.min(limit("payload"), account.connectionLimits.maxPayload),
      },
      ...(seconds === Infinity ? {} : { until: clock.now() + seconds * 1_000 }),
    };
  }

  #connectionFault(rights: Fields, { address = "" }: LoginAttempt): string | undefined {
    const { connectionType } = this.#deps;
    if (rights.isSet("proxy_required")) {
      return 'the user has "proxy_required", and this server does not support trusted proxies';
    }
    const [types, ranges] = [rights.texts("allowed_connection_types"), rights.texts("src")];
    if (types.length > 0 && !types.some((type) => type.toUpperCase() === connectionType)) {
      return `the user's "allowed_connection_types" lacks ${connectionType}`;
    }
    const isAllowed = ranges.length === 0 || ranges.some((range) => isAddressWithin(address, range));
    return isAllowed ? undefined : 'the address is outside the user\'s "src"';
  }

  #permissions(rules: PermissionRules | undefined, { calloutUsers }: AccountClaims): Permissions | undefined {
    const { reserved, clock } = this.#deps;
    const kept = rules === undefined || reserved === undefined ? rules : withoutReserved(rules, reserved);
    if (calloutUsers.length === 0) return kept && new Permissions(kept, clock);
    const publish = { ...kept?.publish, deny: [...kept?.publish?.deny ?? [], CALLOUT_SUBJECT] };
    return new Permissions({ ...kept, publish }, clock);
  }
}

function hasOwnRights(claims: Fields): boolean {
  return ["subs", "data", "payload"].some((name) => claims.number(name) !== 0) ||
    ["src", "allowed_connection_types"].some((name) => claims.texts(name).length > 0) ||
    ["bearer_token", "proxy_required"].some((name) => claims.isSet(name)) ||
    claims.list("times").length > 0 || claims.text("times_location") !== "" || rulesOf(claims) !== undefined;
}
