/** Authenticates users by a JWT that their account has signed. A claim that cannot be enforced refuses the login. */
import type { Clock } from "../../../ports/clock.ts";
import { BadJwt, isUserJwt, type Jwt, parseJwt } from "../../../protocol/accounts/nats_jwt.ts";
import { isPublicKey } from "../../../protocol/accounts/nkeys.ts";
import type { Awaitable } from "../../../protocol/units.ts";
import { Fields } from "../../../protocol/json/unchecked_fields.ts";
import type { Account } from "../delivery/mod.ts";
import type { PermissionRules } from "../embedded_nats_options.ts";
import type { Admission, Authenticator, ConnectionType, LoginAttempt, StoredLogin } from "../security/mod.ts";
import { Permissions, REVOCATION, withoutReserved } from "../security/mod.ts";
import { type AccountClaims, isCurrent, isRevoked, limitOf } from "./account_claims.ts";
import type { ClaimedAccounts } from "./claimed_accounts.ts";
import { type Callouts, inCalloutAccount, recalledRules } from "./callouts.ts";
import { allowsType, calloutRights, refusalOfConnection } from "./claimed_rights.ts";
import { USER_CLAIMS } from "./claim_types.ts";
import { secondsLeft } from "./times_of_day.ts";
import { rulesOf } from "./user_rules.ts";

export interface JwtAuthorizationDependencies {
  readonly clock: Clock;
  readonly accounts: ClaimedAccounts;
  readonly callouts: Callouts;
  readonly totals: { pinnedAccountFailures: number };
  /** See {@link AuthorizationOptions.defaultSentinel}. */
  readonly defaultSentinel: string | undefined;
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

  /** Expiry does not count, because the client can return with a renewed JWT. */
  recall({ account: { name }, claims, isBearer }: StoredLogin): PermissionRules | undefined {
    const account = this.#deps.accounts.get(name);
    if (account === undefined || claims === undefined || !account.signers.has(claims.text("issuer"))) return undefined;
    if (isRevoked(account.revoked, claims.text("subject"), claims.number("issuedAt"))) return undefined;
    const rights = account.signers.get(claims.text("issuer"));
    if (rights !== undefined && !allowsType(rights, this.#deps.connectionType)) return undefined;
    // An MQTT client can sign no nonce, neither itself nor through a proxy.
    if (isBearer === true && !(account.takesBearers && (rights ?? claims).isSet("bearer_token"))) return undefined;
    if (rights?.isSet("proxy_required") === true) return undefined;
    return recalledRules(claims, account.defaultPermissions, rights && { rights, account });
  }

  /** The server cannot know which JWTs have been issued. */
  someoneMayPublish(): boolean {
    return true;
  }

  async check(given: LoginAttempt): Promise<Admission | undefined> {
    const { defaultSentinel } = this.#deps;
    const usesDefault = defaultSentinel !== undefined && given.peer !== undefined &&
      !isUserJwt(given.request.jwt ?? "");
    const attempt = usesDefault ? { ...given, request: { ...given.request, jwt: defaultSentinel } } : given;
    let result: Admission | string | undefined;
    try {
      const jwt = parseJwt(attempt.request.jwt ?? "");
      const account = await this.#issuingAccount(jwt, attempt);
      result = account && await this.#admit(jwt, account, attempt);
      if (typeof result === "object" && account !== undefined && account.calloutUsers.length > 0) {
        result = await this.#callOut(result, jwt, account, attempt);
      }
    } catch (cause) {
      if (cause instanceof RangeError) result = cause.message;
      else if (!(cause instanceof BadJwt)) throw cause;
    }
    if (typeof result !== "string") return result;
    attempt.explain?.(result);
    return undefined;
  }

  /** Returns the trusted account that has signed the user's JWT, if there is one. */
  async #issuingAccount(
    { claims, signed, signature }: Jwt,
    { postpone }: LoginAttempt,
  ): Promise<AccountClaims | undefined> {
    const { accounts } = this.#deps;
    const key = new Fields(claims.nats).text("issuer_account") || claims.issuer;
    if (claims.kind !== "user" || !claims.subject.startsWith("U") || !isCurrent(claims, accounts.now)) return undefined;
    if (!accounts.admits(key)) return void this.#deps.totals.pinnedAccountFailures++;
    const verify = await accounts.verifier();
    if (!verify(claims.issuer, signed, signature)) return undefined;
    if (await accounts.find(key) === undefined && accounts.isResolverDown) postpone?.("the resolver does not reply");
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
    if (isRevoked(account.revoked, claims.subject, claims.issuedAt)) return REVOCATION;
    const restriction = refusalOfConnection(rights, attempt, this.#deps.connectionType);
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
      permissions: this.#permissions(rules),
      user: claims.subject,
      claims,
      isBearer: rights.isSet("bearer_token"),
      scope: account.scopeTexts.get(claims.issuer),
      limits: {
        maxSubscriptions: Math.min(limit("subs"), account.connectionLimits.maxSubscriptions),
        maxPayload: Math.min(limit("payload"), account.connectionLimits.maxPayload),
      },
      ...(seconds === Infinity ? {} : { until: clock.now() + seconds * 1_000 }),
    };
  }

  /** The JWT of a user in an account with an auth callout only selects the service, unless it is the service's own. */
  #callOut(
    sentinel: Admission,
    { claims }: Jwt,
    home: AccountClaims,
    attempt: LoginAttempt,
  ): Awaitable<Admission | string | undefined> {
    const { accounts, callouts, clock } = this.#deps;
    const { peer, request } = attempt;
    if (home.calloutUsers.includes(sentinel.user)) return inCalloutAccount(sentinel, true, clock);
    if (peer === undefined) return 'the account has an auth callout, so the user must be one of its "auth_users"';
    const maySign = (key: string, account: string) =>
      ["", home.key].includes(account) && (key === home.key || accounts.get(home.key)?.signers.has(key) === true);
    const user = request.nkey || request.user || sentinel.user;
    const callout = { account: sentinel.account, subject: home.key, xkey: home.calloutKey, user };
    const names = { name: claims.name, tags: new Fields(claims.nats).texts("tags") };
    return callouts.admit(
      { ...callout, attempt, peer, maySign, sentinel: names },
      (jwt) => this.#grant(jwt, sentinel, attempt),
    );
  }

  /** Applies the JWT that a callout service has issued. */
  async #grant({ claims }: Jwt, sentinel: Admission, attempt: LoginAttempt): Promise<Admission | string> {
    const { accounts, clock, connectionType, reserved } = this.#deps;
    const [own, home] = [new Fields(claims.nats), sentinel.account.name];
    const key = own.text("issuer_account") || claims.issuer;
    const allowed = accounts.get(home)?.calloutAccounts ?? [];
    if (key !== home && !allowed.includes(key) && allowed.join() !== "*") {
      return `Account ${
        JSON.stringify(key)
      } not permitted as valid account option for auth callout for account "${home}"`;
    }
    const isAdmitted = isPublicKey(key, "account") && accounts.admits(key) && await accounts.find(key) !== undefined;
    if (isAdmitted) await this.#deps.served(key);
    const account = isAdmitted ? accounts.get(key) : undefined;
    if (account === undefined) return `No valid account ${JSON.stringify(key)} for auth callout response`;
    if (!account.signers.has(claims.issuer)) return `User JWT issuer "${claims.issuer}" is not known`;
    const scope = account.signers.get(claims.issuer);
    if (scope !== undefined && hasOwnRights(own)) return "User JWT is not valid: a scoped user has rights of its own";
    if (isRevoked(account.revoked, claims.subject, claims.issuedAt)) return "The user is revoked";
    const rights = calloutRights(claims, attempt, {
      ...{ clock, connectionType, reserved, defaultPermissions: account.defaultPermissions },
      scope: scope && { rights: scope, account },
    });
    if (typeof rights === "string") return rights;
    const admission = {
      ...(sentinel.until === undefined ? {} : { until: sentinel.until }),
      ...{ ...rights, account: this.#deps.account(key), user: claims.name || sentinel.user },
      claims,
      scope: account.scopeTexts.get(claims.issuer),
      limits: {
        maxSubscriptions: Math.min(rights.limits.maxSubscriptions, account.connectionLimits.maxSubscriptions),
        maxPayload: Math.min(rights.limits.maxPayload, account.connectionLimits.maxPayload),
      },
    };
    return account.calloutUsers.length > 0 ? inCalloutAccount(admission, false, clock) : admission;
  }

  #permissions(rules: PermissionRules | undefined): Permissions | undefined {
    const { reserved, clock } = this.#deps;
    return rules && new Permissions(reserved === undefined ? rules : withoutReserved(rules, reserved), clock);
  }
}

function hasOwnRights(claims: Fields): boolean {
  return ["subs", "data", "payload"].some((name) => claims.number(name) !== 0) ||
    ["src", "allowed_connection_types"].some((name) => claims.texts(name).length > 0) ||
    ["bearer_token", "proxy_required"].some((name) => claims.isSet(name)) ||
    claims.list("times").length > 0 || claims.text("times_location") !== "" || rulesOf(claims) !== undefined;
}
