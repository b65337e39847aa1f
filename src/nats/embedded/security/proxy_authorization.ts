/** Trusted proxies. A proxy vouches for a connection by adding its own signature of the nonce to CONNECT. */
import type { Awaitable } from "../../../protocol/units.ts";
import type { Account } from "../delivery/mod.ts";
import type { PermissionRules, ProxyOptions } from "../embedded_nats_options.ts";
import {
  type Admission,
  type Authenticator,
  type Credentials,
  type LoginAttempt,
  PROXY_NOT_TRUSTED,
  PROXY_REQUIRED,
  type StoredLogin,
} from "./admission.ts";
import { loadVerifier } from "./nkeys.ts";

export class ProxyAuthorization implements Authenticator {
  readonly #inner: Authenticator;
  readonly #options: ProxyOptions;
  readonly #isTrustedNow: (key: string) => boolean;

  /** `inner` checks the user's credentials. `isTrustedNow` follows reloads, which replace this object. */
  constructor(inner: Authenticator, options: ProxyOptions, isTrustedNow: (key: string) => boolean) {
    this.#inner = inner;
    this.#options = options;
    this.#isTrustedNow = isTrustedNow;
  }

  get configured(): boolean {
    return this.#inner.configured;
  }

  get required(): boolean {
    return this.#options.isRequired || this.#inner.required;
  }

  get challenges(): boolean {
    return this.#options.trusted.length > 0 || this.#inner.challenges;
  }

  get accountsWithUsers(): readonly Account[] {
    return this.#inner.accountsWithUsers;
  }

  knows(name: string): boolean {
    return this.#inner.knows(name);
  }

  refusalOf(request: Credentials): string {
    return this.#inner.refusalOf(request);
  }

  anonymous(): Admission | undefined {
    return this.#options.isRequired ? undefined : this.#inner.anonymous();
  }

  recall(login: StoredLogin): PermissionRules | undefined {
    return this.#inner.recall(login);
  }

  someoneMayPublish(subject: string, account: Account): boolean {
    return this.#inner.someoneMayPublish(subject, account);
  }

  check(attempt: LoginAttempt): Awaitable<Admission | undefined> {
    const { request: { proxySignature = "" }, peer } = attempt;
    const { trusted, isRequired } = this.#options;
    if (proxySignature !== "" && trusted.length > 0) return this.#checkProxied(attempt, proxySignature);
    // The in-process buses have no connection that could pass a proxy.
    if (!isRequired || peer === undefined) return this.#inner.check(attempt);
    attempt.explain?.(PROXY_REQUIRED);
    return undefined;
  }

  async #checkProxied(attempt: LoginAttempt, signature: string): Promise<Admission | undefined> {
    const verify = await loadVerifier();
    // A connection from before the first trusted key has no nonce, and a signature of nothing could be replayed.
    const key = this.#options.trusted.find((key) => attempt.nonce !== "" && verify(key, attempt.nonce, signature));
    if (key !== undefined) return this.#whileTrusted(key, await this.#inner.check({ ...attempt, isProxied: true }));
    attempt.explain?.(PROXY_NOT_TRUSTED);
    return undefined;
  }

  /** Adds the key. A reload reviews an auth callout's result instead of repeating the login, so the review checks it. */
  #whileTrusted(key: string, admission: Admission | undefined): Admission | undefined {
    if (admission === undefined) return undefined;
    const { review } = admission;
    if (review === undefined) return { ...admission, proxyKey: key };
    return {
      ...admission,
      proxyKey: key,
      review: async () => this.#isTrustedNow(key) ? this.#whileTrusted(key, await review()) : undefined,
    };
  }
}
