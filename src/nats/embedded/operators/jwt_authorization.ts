/** Lets users in who show a token that their account has signed. */
import type { Clock } from "../../../ports/clock.ts";
import { BadJwt, type Jwt, parseJwt } from "../../../protocol/nats_jwt.ts";
import { Fields } from "../../../protocol/unchecked_fields.ts";
import type { Account } from "../delivery/mod.ts";
import type { Admission, Applicant, Gate } from "../security/mod.ts";
import { Permissions, withoutReserved } from "../security/mod.ts";
import { type AccountClaims, isCurrent, isRevoked } from "./account_claims.ts";
import type { ClaimedAccounts } from "./claimed_accounts.ts";
import { isAddressWithin } from "./address_ranges.ts";
import { secondsLeft } from "./times_of_day.ts";
import { rulesOf } from "./user_rules.ts";

export interface JwtAuthorizationParts {
  readonly clock: Clock;
  readonly accounts: ClaimedAccounts;
  account(name: string): Account;
  /** How connections come here, as tokens call it. */
  readonly connectionType: "STANDARD" | "WEBSOCKET" | "LEAFNODE";
  /** Subjects for few, as {@link AuthorizationOptions.reserved}. */
  readonly reserved: string | undefined;
}

export class JwtAuthorization implements Gate {
  readonly required = true;
  readonly challenges = true;
  readonly hasUsers = true;
  readonly inhabited = [];
  readonly #parts: JwtAuthorizationParts;

  constructor(parts: JwtAuthorizationParts) {
    this.#parts = parts;
  }

  /** Users are known by their tokens alone. */
  knows(): boolean {
    return true;
  }

  refusalOf(): string {
    return "authentication error";
  }

  anonymous(): undefined {
    return undefined;
  }

  /** Nobody knows what tokens there are. */
  someoneMayPublish(): boolean {
    return true;
  }

  async check(applicant: Applicant): Promise<Admission | undefined> {
    const { jwt: text = "" } = applicant.request;
    if (text === "") return undefined;
    try {
      return await this.#admit(parseJwt(text), applicant);
    } catch (cause) {
      // A subject that is denied may be none for this user.
      if (cause instanceof BadJwt || cause instanceof RangeError) return undefined;
      throw cause;
    }
  }

  async #admit(jwt: Jwt, { request, nonce, address }: Applicant): Promise<Admission | undefined> {
    const { accounts, clock, connectionType, reserved } = this.#parts;
    const { claims } = jwt;
    const said = new Fields(claims.nats);
    const key = said.text("issuer_account") || claims.issuer;
    if (claims.kind !== "user" || !claims.subject.startsWith("U") || !isCurrent(claims, accounts.now)) return undefined;
    if (!accounts.admits(key)) return undefined;
    const verify = await accounts.verifier();
    if (!verify(claims.issuer, jwt.signed, jwt.signature)) return undefined;
    const account = await accounts.find(key);
    if (account === undefined || !account.signers.has(claims.issuer)) return undefined;
    const template = account.signers.get(claims.issuer);
    if (template !== undefined && !isBare(said)) return undefined;
    const rights = template ?? said;
    if (!rights.isSet("bearer_token")) {
      if (!verify(claims.subject, nonce, request.signature)) return undefined;
    } else if (!account.takesBearers) return undefined;
    if (isRevoked(account.revoked, claims.subject, claims.issuedAt)) return undefined;
    const [types, ranges] = [rights.texts("allowed_connection_types"), rights.texts("src")];
    if (types.length > 0 && !types.some((type) => type.toUpperCase() === connectionType)) return undefined;
    if (ranges.length > 0 && !ranges.some((range) => isAddressWithin(address ?? "", range))) return undefined;
    const untilEvening = secondsLeft(rights, clock.wall());
    if (untilEvening <= 0) return undefined;
    const person = { name: claims.name, subject: claims.subject, tags: said.texts("tags"), account: personOf(account) };
    const rules = rulesOf(rights, template === undefined ? undefined : person) ?? account.defaultPermissions;
    const kept = rules === undefined || reserved === undefined ? rules : withoutReserved(rules, reserved);
    const left = Math.min(untilEvening, claims.expires === 0 ? Infinity : claims.expires - accounts.now);
    return {
      account: this.#parts.account(key),
      permissions: kept === undefined ? undefined : new Permissions(kept, clock),
      user: claims.subject,
      limits: { maxSubscriptions: rights.number("subs"), maxPayload: rights.number("payload") },
      ...(left === Infinity ? {} : { until: clock.now() + left * 1_000 }),
    };
  }
}

function personOf({ name, key, tags }: AccountClaims) {
  return { name, key, tags };
}

/** Whether a user has no rights of their own: those of a signing key with rights must not. */
function isBare(said: Fields): boolean {
  const isUnlimited = ["subs", "data", "payload"].every((name) => said.number(name) === 0);
  const lists = ["src", "times", "allowed_connection_types"].flatMap((name) => said.list(name));
  return isUnlimited && lists.length === 0 && !said.isSet("bearer_token") && rulesOf(said) === undefined;
}
