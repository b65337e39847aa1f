/** The accounts in operator mode. Each is fetched on first use and kept in line with its JWT. */
import { type Cancel, type Clock, sleep } from "../../../ports/clock.ts";
import type { Log } from "../../../ports/log.ts";
import { type AccountImport, exportFor, refusalOfImport } from "../../../protocol/accounts/imports_exports.ts";
import { BadJwt, type Jwt, parseJwt } from "../../../protocol/accounts/nats_jwt.ts";
import type { AccountOptions, OperatorOptions } from "../embedded_nats_options.ts";
import { loadVerifier, type Verifier } from "../security/mod.ts";
import { SYSTEM_EXPORTS } from "../accounts/system_imports.ts";
import {
  type AccountClaims,
  accountClaimsOf,
  endsOf,
  exportsFor,
  isCurrent,
  isNoNewer,
  provisionalClaims,
} from "./account_claims.ts";

/** How long a login waits for another server's copy of the system account's JWT. Clients give up after 2 s. */
const PROVISIONAL_WAIT = 250;
/** The longest delay that the runtime's timers support. */
const MAX_WAIT = 2 ** 31 - 1;

export interface ClaimedAccountsHost {
  readonly clock: Clock;
  readonly log: Log;
  readonly systemAccount: string | undefined;
  /** Applies the changed accounts. */
  setAccounts(changed: readonly AccountOptions[], all: ReadonlyMap<string, AccountOptions>): void;
  /** Called when the rights of an account's users may have changed. */
  recheckClients(account: string): void;
  /** Called when an account's JWT has been deleted, or has expired and there is no newer one. */
  expired(account: string): void;
  /** Whether a pushed JWT must be applied although its account is not loaded. */
  isNeeded(account: string): boolean;
}

export class ClaimedAccounts {
  #operators: OperatorOptions;
  readonly #host: ClaimedAccountsHost;
  readonly #known = new Map<string, AccountClaims>();
  /** The options in effect. */
  readonly #options = new Map<string, AccountOptions>();
  readonly #inFlight = new Map<string, Promise<AccountClaims | undefined>>();
  readonly #expiries = new Map<string, Cancel>();
  /** The last JWT of each account that an operator has deleted since the start. */
  readonly #deleted = new Map<string, string>();
  #verifier: Verifier | undefined;
  #isResolverDown = false;

  constructor(operators: OperatorOptions, host: ClaimedAccountsHost) {
    this.#operators = operators;
    this.#host = host;
  }

  /** Seconds since 1970. */
  get now(): number {
    return Number(this.#host.clock.wall() / 1_000_000_000n);
  }

  /** Whether users of an account may connect at all. */
  admits(account: string): boolean {
    return this.#operators.pinnedAccounts?.includes(account) ?? true;
  }

  async verifier(): Promise<Verifier> {
    return this.#verifier ??= await loadVerifier();
  }

  /** Whether the last lookup has failed, so that an account that is not found may exist all the same. */
  get isResolverDown(): boolean {
    return this.#isResolverDown;
  }

  /** Returns an account that is already loaded. */
  get(key: string): AccountClaims | undefined {
    return this.#known.get(key);
  }

  /** The keys of the loaded accounts. */
  get keys(): readonly string[] {
    return [...this.#known.keys()];
  }

  /** Loads an account and those that it imports from. Returns `undefined` if it does not exist or has expired. */
  async find(key: string): Promise<AccountClaims | undefined> {
    const known = this.#known.get(key);
    if (known !== undefined && known.jwt.text !== "" && isCurrent(known.jwt.claims, this.now)) return known;
    const isUnpushed = key === this.#host.systemAccount && this.#operators.store?.get(key) === undefined;
    const isProvisional = isUnpushed && this.#operators.store !== undefined && (known?.jwt.text ?? "") === "";
    return await (isProvisional ? this.#findProvisional(key) : this.#load(key));
  }

  /**
   * The first push to an empty resolver needs a user of the system account, so that account exists without its JWT. If
   * another server has the JWT, it replaces the provisional claims, and the clients are authorized again.
   */
  async #findProvisional(key: string): Promise<AccountClaims | undefined> {
    await Promise.race([this.#load(key), sleep(this.#host.clock, PROVISIONAL_WAIT)]);
    const isStrict = (this.#operators.strictKeys ?? []).length > 0;
    // A JWT that was stored meanwhile must not be bypassed.
    if (this.#operators.store?.get(key) !== undefined) return await this.#load(key);
    if (!this.#known.has(key)) await this.#adopt(provisionalClaims(key, isStrict));
    return this.#known.get(key);
  }

  async #load(key: string): Promise<AccountClaims | undefined> {
    const account = await this.#fetch(key);
    if (account === undefined) return undefined;
    // A concurrent call may have applied it already.
    if (this.#known.get(key)?.jwt.text !== account.jwt.text) await this.#adopt(account);
    return this.#known.get(key);
  }

  /** Applies a pushed JWT if its account is loaded or needed. Returns an error text, if any. */
  async update(text: string): Promise<string | undefined> {
    const account = await this.read(text);
    if (typeof account === "string") return account;
    const isNeeded = this.#host.isNeeded(account.key) && isCurrent(account.jwt.claims, this.now);
    if (this.#known.has(account.key) || isNeeded) await this.#adopt(account);
    return undefined;
  }

  /** Verifies an account's JWT. Returns its claims, or an error text. */
  async read(text: string): Promise<AccountClaims | string> {
    const verify = await this.verifier();
    let jwt: Jwt;
    try {
      jwt = parseJwt(text);
    } catch (cause) {
      if (!(cause instanceof BadJwt)) throw cause;
      return cause.message;
    }
    const { kind, issuer, subject } = jwt.claims;
    if (kind !== "account" || !subject.startsWith("A")) return "the JWT is no account's";
    if (!this.#operators.keys.includes(issuer)) return "the account's JWT is not signed by a trusted operator";
    if (!verify(issuer, jwt.signed, jwt.signature)) return "the signature of the account's JWT is wrong";
    return accountClaimsOf(jwt, this.#operators.strictKeys?.includes(issuer) === true);
  }

  /** Applies new operators or a new resolver, and fetches all loaded accounts again. */
  async reload(operators: OperatorOptions): Promise<void> {
    this.#operators = operators;
    for (const { key, jwt } of [...this.#known.values()]) {
      const account = await this.#fetch(key);
      if (account === undefined && this.#drop(key)) this.#host.recheckClients(key);
      else if (account !== undefined && account.jwt.text !== jwt.text) await this.#adopt(account);
    }
  }

  /** Removes a deleted account and disconnects its clients. `stored` is the JWT that the store had. */
  forget(key: string, stored: string | undefined): void {
    const last = stored ?? this.#known.get(key)?.jwt.text;
    if (last !== undefined) this.#deleted.set(key, last);
    if (this.#drop(key)) this.#host.expired(key);
  }

  /** Whether a deletion covers this JWT. Servers that missed the deletion still offer it, and it must not apply again. */
  isDeleted({ key, jwt }: AccountClaims): boolean {
    const last = this.#deleted.get(key);
    return last !== undefined && isNoNewer(jwt, last);
  }

  /** Returns whether the account was loaded. */
  #drop(key: string): boolean {
    if (!this.#known.delete(key)) return false;
    this.#expiries.get(key)?.();
    this.#apply(key);
    return true;
  }

  close(): void {
    for (const cancel of this.#expiries.values()) cancel();
    this.#expiries.clear();
  }

  /** Fetches an account from the resolver. Concurrent calls share one request. */
  #fetch(key: string): Promise<AccountClaims | undefined> {
    const inFlight = this.#inFlight.get(key) ?? this.#fetchAlone(key).finally(() => this.#inFlight.delete(key));
    this.#inFlight.set(key, inFlight);
    return inFlight;
  }

  async #fetchAlone(key: string): Promise<AccountClaims | undefined> {
    const { log } = this.#host;
    try {
      const text = await this.#operators.resolver.fetch(key);
      this.#isResolverDown = false;
      if (text === undefined) return undefined;
      const account = await this.read(text);
      if (typeof account === "string") log.error(`Account [${key}]: ${account}`);
      else if (account.key !== key) log.error(`Account [${key}]: the JWT is of another account`);
      else if (this.isDeleted(account)) log.warn(`Account [${key}] was deleted`);
      else if (isCurrent(account.jwt.claims, this.now)) return account;
      else log.warn(`Account [${key}] has expired`);
    } catch (cause) {
      this.#isResolverDown = true;
      log.warn(`Account [${key}] cannot be looked up: ${(cause as Error).message}`);
    }
    return undefined;
  }

  /** Applies an account together with those that it imports from. */
  async #adopt(account: AccountClaims): Promise<void> {
    const found = [account];
    for (const { imports } of found) {
      for (const { account: exporter } of imports) {
        if (this.#known.has(exporter) || found.some(({ key }) => key === exporter)) continue;
        const other = await this.#fetch(exporter);
        if (other !== undefined) found.push(other);
      }
    }
    // An account may have been deleted during the lookups.
    const adopted = found.filter((each) => !this.isDeleted(each));
    for (const each of adopted) {
      this.#known.set(each.key, each);
      this.#expectEnd(each);
    }
    this.#apply(...adopted.map(({ key }) => key));
    this.#host.recheckClients(account.key);
  }

  /** Sets a timer for the next expiry of the account's JWT or of an activation token. */
  #expectEnd(account: AccountClaims): void {
    const { key } = account;
    this.#expiries.get(key)?.();
    this.#expiries.delete(key);
    const next = Math.min(...endsOf(account).filter((time) => time > this.now));
    if (next === Infinity) return;
    const { clock } = this.#host;
    const look = () => {
      const known = this.#known.get(key);
      if (known === undefined) return;
      if (!isCurrent(known.jwt.claims, this.now)) {
        const end = (renewed: unknown) => renewed === undefined && this.#drop(key) && this.#host.expired(key);
        return void this.find(key).then(end);
      }
      this.#expectEnd(known);
      if (next <= this.now) this.#apply(key);
    };
    this.#expiries.set(key, clock.wakeAt(clock.now() + Math.min((next - this.now) * 1_000, MAX_WAIT), look));
  }

  /** Recomputes the options of the changed accounts and of those that share subjects with them. */
  #apply(...changed: readonly string[]): void {
    // The importers of a private export are known only from their own JWTs.
    const exporters = changed.flatMap((key) => this.#known.get(key)?.imports.map(({ account }) => account) ?? []);
    const isConcerned = ({ key, imports }: AccountClaims) =>
      changed.includes(key) || exporters.includes(key) || imports.some(({ account }) => changed.includes(account));
    const concerned = [...this.#known.values()].filter(isConcerned);
    for (const key of changed) this.#options.set(key, { name: key });
    for (const account of concerned) {
      const exports = exportsFor(
        account,
        this.#known.values(),
        this.now,
        ({ claims, signed, signature }) => this.#verifier!(claims.issuer, signed, signature),
      );
      const { key: name, options, mappings, jwt } = account;
      if (name === this.#host.systemAccount) {
        exports.push(...SYSTEM_EXPORTS.filter((implied) => exportFor(implied, { name, exports }) === undefined));
      }
      this.#options.set(name, { name, ...options, mappings, exports, imports: [], jwt: jwt.text });
    }
    for (const { key, imports } of concerned) {
      const options = this.#options.get(key)!;
      const possible: AccountImport[] = [];
      for (const { activation: _, ...one } of imports) {
        const refusal = this.#known.has(one.account)
          ? refusalOfImport(one, options, this.#options, possible)
          : "no such account";
        if (refusal === undefined) possible.push(one);
        else this.#host.log.error(`Account [${key}]: import of "${one.subject}" from [${one.account}]: ${refusal}`);
      }
      this.#options.set(key, { ...options, imports: possible });
    }
    const names = new Set([...changed, ...concerned.map(({ key }) => key)]);
    this.#host.setAccounts([...names].map((name) => this.#options.get(name)!), this.#options);
    for (const name of changed) if (!this.#known.has(name)) this.#options.delete(name);
  }
}
