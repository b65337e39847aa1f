/** Authenticates the users in the configuration, and determines their account and rights. */
import { byteTextOf } from "../../../protocol/bytes/byte_text.ts";
import type { Account } from "../delivery/mod.ts";
import {
  type Admission,
  type Authenticator,
  type Credentials,
  type LoginAttempt,
  PROXY_REQUIRED,
  type StoredLogin,
} from "./admission.ts";
import type { AuthorizationOptions, NkeyUserOptions, PermissionRules, UserOptions } from "../embedded_nats_options.ts";
import { andThen, type Awaitable, isLater } from "../../../protocol/units.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { HashQueue } from "./hash_queue.ts";
import type { PeerCertificate } from "../../../ports/network.ts";
import { isHash } from "../../../protocol/accounts/password_hashes.ts";
import { samePassword } from "./passwords.ts";
import { refusalOfTls } from "./tls_rules.ts";
import { Permissions } from "./permissions.ts";
import { CertificateUsers, commonNameOf } from "./distinguished_names.ts";
import { signed } from "./nkeys.ts";
import { overlap } from "../../../protocol/subjects/subjects.ts";
import { covers } from "../subjects/mod.ts";

const NO_USERS = 'this port has no users, and the "mqtt" block has closed it: add "users" to "authorization"';
const CERTIFIED_USER = "a certificate identifies this user, so it can log in only at a port that maps certificates";
const UNKNOWN_NAME = 'the common name of the certificate is not a user: add it to "users", or set "acl_file"';
const NO_NAME = 'the certificate has no common name, which "use_identity_as_username" needs';
const CERTIFICATE_NEEDED = "the protocol's own port requires a certificate, and this connection has none that fits: " +
  'set "verify" in "websocket.tls" and use a certificate that both ports accept, or log in with a password';

export interface AuthorizationDependencies {
  readonly clock: Clock;
  /** Needed only where hashes are configured. */
  readonly passwords: Pick<HashQueue, "compare"> | undefined;
  /** Returns the named account, or the global one for `undefined`. */
  account(name: string | undefined): Account;
  /** Whether users are identified by their certificates. */
  readonly mapCertificates: boolean;
  /** Whether the in-process buses are logged in as this user. */
  isOwn(user: string): boolean;
}

export class Authorization implements Authenticator {
  readonly #options: AuthorizationOptions;
  readonly #deps: AuthorizationDependencies;
  readonly #users = new Map<string, UserOptions>();
  readonly #nkeys = new Map<string, NkeyUserOptions>();
  #certified: CertificateUsers | undefined;

  constructor(options: AuthorizationOptions, deps: AuthorizationDependencies) {
    this.#options = options;
    this.#deps = deps;
    for (const user of options.users ?? []) this.#users.set(user.user, user);
    for (const user of options.nkeys ?? []) this.#nkeys.set(user.nkey, user);
    const secrets = [options.password, options.token, ...(options.users ?? []).map((user) => user.password)];
    if (deps.passwords === undefined && secrets.some(isHash)) throw new TypeError("bcrypt needs a password hasher");
  }

  get configured(): boolean {
    return this.#options.user !== undefined || this.#options.token !== undefined || this.#users.size > 0 ||
      this.#nkeys.size > 0 || this.#options.isClosed === true;
  }

  get required(): boolean {
    return this.configured && (this.#guest === undefined || this.#guest.proxyRequired === true);
  }

  get challenges(): boolean {
    return this.#nkeys.size > 0;
  }

  knows(name: string): boolean {
    return this.#userNamed(name) !== undefined || this.#nkeys.has(name) || this.#options.user === name;
  }

  /** The text is the Go server's, because scripts that block addresses search for it. */
  refusalOf({ nkey, user }: Credentials): string {
    if (this.#nkeys.size > 0) return `authentication error - Nkey ${JSON.stringify(nkey)}`;
    return this.#users.size > 0 ? `authentication error - User ${JSON.stringify(user)}` : "authentication error";
  }

  anonymous(): Admission | undefined {
    if (!this.configured) return { account: this.#deps.account(undefined), permissions: undefined, user: "" };
    const guest = this.#guest;
    return guest === undefined || guest.proxyRequired === true ? undefined : this.#admit(guest, guest.user);
  }

  /** Returns a promise if a hash or a signature must be computed. */
  check(attempt: LoginAttempt): Awaitable<Admission | undefined> {
    const admission = this.#check(attempt);
    if (this.#options.ignoresWrongLogins !== true) return admission;
    return andThen(admission, (admitted) => admitted ?? this.#asGuest(attempt));
  }

  /** The user of another account is refused, because its messages would go to the wrong one. */
  #asGuest(attempt: LoginAttempt): Admission | undefined {
    const [guest, named] = [this.#guest, this.#users.get(attempt.request.user)];
    if (guest === undefined || this.#mapsCertificates) return undefined;
    const isForeign = named !== undefined && named.barred !== true &&
      this.#deps.account(named.account) !== this.#deps.account(guest.account);
    const isAdmitted = !isForeign && mayLogIn(guest, attempt) && !this.#lacksCertificate(attempt);
    return isAdmitted ? this.#admit(guest, guest.user) : undefined;
  }

  #check(attempt: LoginAttempt): Awaitable<Admission | undefined> {
    if (!this.configured) return this.#lacksCertificate(attempt) ? undefined : this.anonymous();
    const { request } = attempt;
    const guest = this.#guest;
    if (guest !== undefined && !this.#mapsCertificates && hasNoCredentials(request)) {
      return mayLogIn(guest, attempt) && !this.#lacksCertificate(attempt) ? this.#admit(guest, guest.user) : undefined;
    }
    if (request.nkey !== "" && this.#nkeys.size > 0) return this.#checkNkey(attempt);
    if (this.#users.size > 0 || this.#options.commonNames !== undefined) return this.#checkUser(attempt);
    const { token, user, password } = this.#options;
    if (token !== undefined) return this.#checkPassword(token, request.token, { user: "" }, attempt);
    if (user === undefined && this.#nkeys.size === 0) attempt.explain?.(NO_USERS);
    if (user === undefined || request.user !== user) return undefined;
    return this.#checkPassword(password ?? "", request.password, { user }, attempt);
  }

  recall({ user: name, account }: StoredLogin): PermissionRules | undefined {
    const { user: single, token, anonymous } = this.#options;
    const isShared = !this.configured || name === (token === undefined ? single : "");
    const unlisted = isShared ? { user: name } : name === "" ? anonymous && { user: name, ...anonymous } : undefined;
    const user: UserOptions | NkeyUserOptions | undefined = unlisted ?? this.#nkeys.get(name) ?? this.#userNamed(name);
    if (user === undefined || user.barred === true || this.#deps.account(user.account) !== account) return undefined;
    if (user.proxyRequired === true) return undefined;
    return user.permissions ?? this.#options.defaultPermissions ?? {};
  }

  /** Whether a direct connection names a user with `proxy_required`, whatever its password or signature. */
  lacksProxy({ request, certificate, isProxied }: LoginAttempt): boolean {
    const named = hasNoCredentials(request) ? this.#guest : this.#users.get(request.user);
    const user = this.#mapsCertificates ? this.#userOf(certificate) : named;
    return isProxied !== true && (this.#nkeys.get(request.nkey) ?? user)?.proxyRequired === true;
  }

  get accountsWithUsers(): readonly Account[] {
    const { users = [], nkeys = [] } = this.#options;
    const names = [...users, ...nkeys].filter(({ barred }) => barred !== true).map(({ account }) => account);
    return [...new Set((names.length === 0 ? [undefined] : names).map((name) => this.#deps.account(name)))];
  }

  someoneMayPublish(subject: string, account: Account): boolean {
    const { users = [], nkeys = [] } = this.#options;
    const everybody = [...users, ...nkeys];
    if (everybody.length === 0) return account === this.#deps.account(undefined);
    return everybody.some((user) => {
      if (user.barred === true || this.#deps.account(user.account) !== account) return false;
      return this.#admit(user, "").permissions?.mayPublishTo(byteTextOf(subject)) ?? true;
    });
  }

  get #guest(): UserOptions | undefined {
    const { noAuthUser: name, anonymous } = this.#options;
    if (name === undefined) return anonymous && { ...anonymous, user: "" };
    const user = this.#users.get(name) ?? this.#nkeys.get(name);
    return user === undefined || user.barred === true ? undefined : { ...user, user: name };
  }

  get #mapsCertificates(): boolean {
    return this.#deps.mapCertificates || this.#options.commonNames !== undefined;
  }

  #userNamed(user: string): UserOptions | undefined {
    const unlisted = this.#options.commonNames?.unlisted;
    return this.#users.get(user) ?? (unlisted === undefined || user === "" ? undefined : { ...unlisted, user });
  }

  /** For a login without a secret. */
  #lacksCertificate({ peer, explain }: LoginAttempt): boolean {
    const rules = this.#options.certificateRules;
    if (rules === undefined) return false;
    const tls = peer?.tls;
    if (tls?.isTrustedBy?.(rules.authorities ?? "") === true && refusalOfTls(tls, rules) === undefined) return false;
    explain?.(CERTIFICATE_NEEDED);
    return true;
  }

  async #checkNkey(attempt: LoginAttempt): Promise<Admission | undefined> {
    const { request, nonce } = attempt;
    const user = this.#nkeys.get(request.nkey);
    if (user === undefined || !mayLogIn(user, attempt)) return undefined;
    return await signed(user.nkey, nonce, request.signature) ? this.#admit(user, user.nkey) : undefined;
  }

  #checkUser(attempt: LoginAttempt): Awaitable<Admission | undefined> {
    const { request, certificate, peer, explain } = attempt;
    const user = this.#mapsCertificates ? this.#userOf(certificate) : this.#users.get(request.user);
    const usesCommonName = this.#options.commonNames !== undefined;
    if (user === undefined && usesCommonName) {
      explain?.(certificate && !commonNameOf(certificate) ? NO_NAME : UNKNOWN_NAME);
    }
    if (user === undefined || !mayLogIn(user, attempt)) return undefined;
    // The in-process buses have no peer, and need no secret.
    if (user.needsCertificate === true && !this.#mapsCertificates && peer !== undefined) {
      return void explain?.(CERTIFIED_USER);
    }
    // Devices keep sending the password that they had before their certificate.
    if (usesCommonName && !user.password) return this.#admit(user, user.user);
    return this.#checkPassword(user.password ?? "", request.password, user, attempt);
  }

  /** Returns the user that the certificate names, among those that may use this type of connection. */
  #userOf(certificate: PeerCertificate | undefined): UserOptions | undefined {
    if (certificate === undefined) return undefined;
    if (this.#options.commonNames !== undefined) return this.#userNamed(commonNameOf(certificate) ?? "");
    this.#certified ??= new CertificateUsers(
      [...this.#users.values()].filter(({ barred }) => barred !== true).map(({ user }) => user),
    );
    const name = this.#certified.nameOf(certificate);
    return name === undefined ? undefined : this.#users.get(name);
  }

  #checkPassword(
    configured: string,
    given: string,
    user: UserOptions,
    attempt: LoginAttempt,
  ): Awaitable<Admission | undefined> {
    if (configured === "" && this.#lacksCertificate(attempt)) return undefined;
    const same = configured === attempt.matchedHash ||
      samePassword(configured, given, this.#deps.passwords!, attempt.request.passwordBytes);
    const matched = isHash(configured) ? { matchedHash: configured } : {};
    const admission = (right: boolean | undefined) => {
      if (right === undefined) attempt.postpone?.("passwords arrive faster than they are checked: use cheaper hashes");
      return right ? { ...this.#admit(user, user.user), ...matched } : undefined;
    };
    return isLater(same) ? same.then(admission) : admission(same);
  }

  #admit(user: { permissions?: PermissionRules; account?: string }, name: string): Admission {
    const { defaultPermissions, reserved } = this.#options;
    const rules = user.permissions ?? defaultPermissions;
    const kept = reserved === undefined || this.#deps.isOwn(name) ? rules : rules && withoutReserved(rules, reserved);
    return {
      account: this.#deps.account(user.account),
      permissions: kept === undefined ? undefined : new Permissions(kept, this.#deps.clock),
      user: name,
    };
  }
}

/** Whether the user may log in on this connection, if its credentials are right. */
function mayLogIn({ barred, proxyRequired }: UserOptions | NkeyUserOptions, attempt: LoginAttempt): boolean {
  const lacksProxy = proxyRequired === true && attempt.isProxied !== true;
  if (lacksProxy) attempt.explain?.(PROXY_REQUIRED);
  return barred !== true && !lacksProxy;
}

/** Denies the reserved subjects, unless the rules name some of them or allow everything. */
export function withoutReserved(rules: PermissionRules, reserved: string): PermissionRules {
  const { allow = [], deny = [] } = rules.publish ?? {};
  const isNamed = [...allow, ...deny].some((entry) => covers(reserved, entry));
  const isAll = allow.includes(">") && deny.length === 0;
  const isOutOfReach = allow.length > 0 && !allow.some((entry) => overlap(entry, reserved));
  return isNamed || isAll || isOutOfReach ? rules : { ...rules, publish: { allow, deny: [...deny, reserved] } };
}

/** Whether no credentials are given. */
export function hasNoCredentials(request: Credentials): boolean {
  return request.user === "" && request.password === "" && request.token === "" && request.nkey === "";
}
