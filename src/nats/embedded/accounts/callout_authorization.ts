/** Auth callout from a configuration file: which logins go to the service, and what its response grants. */
import type { Clock } from "../../../ports/clock.ts";
import type { Jwt } from "../../../protocol/accounts/nats_jwt.ts";
import { Fields } from "../../../protocol/json/unchecked_fields.ts";
import { type Account, GLOBAL_ACCOUNT } from "../delivery/mod.ts";
import type { CalloutOptions, EmbeddedNatsOptions, PermissionRules } from "../embedded_nats_options.ts";
import {
  type Callouts,
  inCalloutAccount,
  loadOperatorMode,
  type OperatorMode,
  recalledRules,
} from "../operators/mod.ts";
import type {
  Admission,
  Authenticator,
  ConnectionType,
  Credentials,
  LoginAttempt,
  StoredLogin,
} from "../security/mod.ts";
import { type Authorization, PROXY_REQUIRED } from "../security/mod.ts";

export interface CalloutAuthorizationDependencies {
  readonly clock: Clock;
  readonly callouts: Callouts;
  readonly connectionType: ConnectionType;
  /** Returns the server's current options. */
  options(): EmbeddedNatsOptions;
  account(name: string): Account;
}

export class CalloutAuthorization implements Authenticator {
  readonly configured = true;
  readonly #local: Authorization;
  readonly #callout: CalloutOptions;
  readonly #deps: CalloutAuthorizationDependencies;

  /** `local` checks the users in the configuration. */
  constructor(local: Authorization, callout: CalloutOptions, deps: CalloutAuthorizationDependencies) {
    this.#local = local;
    this.#callout = callout;
    this.#deps = deps;
  }

  get required(): boolean {
    return this.#local.required || !this.#local.configured;
  }

  get challenges(): boolean {
    return this.#local.challenges;
  }

  /** The service may place users in any account. Its own comes last, because applications rarely belong there. */
  get accountsWithUsers(): readonly Account[] {
    const { accounts = [] } = this.#deps.options();
    const named = accounts.filter(({ name }) => name !== GLOBAL_ACCOUNT).map(({ name }) => this.#deps.account(name));
    const all = [...new Set([...this.#local.accountsWithUsers, ...named])];
    const isService = ({ name }: Account) => name === this.#callout.account;
    return [...all.filter((account) => !isService(account)), ...all.filter(isService)];
  }

  knows(name: string): boolean {
    return this.#local.knows(name);
  }

  /** The user name is left out, because a token in a URL arrives as one. */
  refusalOf(_request: Credentials): string {
    return "authentication error";
  }

  anonymous(): Admission | undefined {
    return this.#local.configured ? this.#withoutCallout(this.#local.anonymous()) : undefined;
  }

  recall(login: StoredLogin): PermissionRules | undefined {
    if (login.claims === undefined) return this.#local.recall(login);
    const account = this.#deps.options().accounts?.find(({ name }) => name === login.account.name);
    return recalledRules(login.claims, account?.defaultPermissions);
  }

  someoneMayPublish(): boolean {
    return true;
  }

  async check(attempt: LoginAttempt): Promise<Admission | undefined> {
    const { peer, request } = attempt;
    const local = this.#local.configured ? await this.#local.check(attempt) : undefined;
    // The server's own connections log in before a service can.
    if (peer === undefined) return local;
    const direct = this.#withoutCallout(local);
    if (direct !== undefined) return direct;
    const { issuer, xkey, authUsers } = this.#callout;
    const { callouts } = this.#deps;
    const account = this.#deps.account(this.#callout.account);
    const user = local?.user || request.nkey || request.user || (request.token === "" ? "" : "[REDACTED]");
    const name = request.nkey === "" ? local?.user || request.user : request.user;
    const jwt = peer.type === "mqtt" && request.jwt === request.password ? request.jwt : "";
    const callout = {
      ...{ account, subject: issuer, xkey, user, peer },
      attempt: { ...attempt, request: { ...request, user: name, jwt } },
      maySign: (key: string) => key === issuer,
    };
    if (authUsers.includes(user)) return callouts.refuse(callout, "Authentication Failure");
    const mode = await loadOperatorMode();
    return await callouts.admit(callout, (issued) => this.#grant(issued, attempt, user, mode));
  }

  /** Returns the admission of a configured user, unless the service decides on that user. */
  #withoutCallout(local: Admission | undefined): Admission | undefined {
    if (local === undefined) return undefined;
    const { authUsers, allowedAccounts, account } = this.#callout;
    const { name } = local.account;
    if (authUsers.includes(local.user)) {
      return name === account ? inCalloutAccount(local, true, this.#deps.clock) : local;
    }
    const isExempt = !this.#deps.connectionType.startsWith("LEAFNODE") && name !== GLOBAL_ACCOUNT &&
      allowedAccounts.length > 0 && !allowedAccounts.includes(name);
    return isExempt ? local : undefined;
  }

  #grant({ claims }: Jwt, attempt: LoginAttempt, user: string, { calloutRights }: OperatorMode): Admission | string {
    const { issuer, account: own } = this.#callout;
    const { clock, connectionType } = this.#deps;
    const { accounts = [], systemAccount, authorization } = this.#deps.options();
    const { audience: name } = claims;
    if (this.#local.lacksProxy(attempt)) return PROXY_REQUIRED;
    if (new Fields(claims.nats).text("issuer_account") !== "") {
      return `Error non operator mode account "${own}": attempted to use issuer_account`;
    }
    if (claims.issuer !== issuer) {
      return `Wrong issuer for auth callout response on account "${own}", expected "${issuer}" got "${claims.issuer}"`;
    }
    const configured = accounts.find((each) => each.name === name);
    if (configured === undefined && name !== GLOBAL_ACCOUNT && name !== systemAccount) {
      return `No valid account ${JSON.stringify(name)} for auth callout response on account "${own}"`;
    }
    const rights = calloutRights(claims, attempt, {
      ...{ clock, connectionType, reserved: authorization?.reserved },
      defaultPermissions: configured?.defaultPermissions,
    });
    if (typeof rights === "string") return rights;
    const admission = { ...rights, account: this.#deps.account(name), user: claims.name || user, claims };
    return name === own ? inCalloutAccount(admission, false, clock) : admission;
  }
}
