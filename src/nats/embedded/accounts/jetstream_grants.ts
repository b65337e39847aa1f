/** Which accounts have JetStream, according to the configuration or to their JWTs. */
import type { JetStreamAccounts } from "../../../ports/jetstream_accounts.ts";
import { type AccountLimits, UNLIMITED_ACCOUNT } from "../../../protocol/jetstream/account_limits.ts";
import { type Account, GLOBAL_ACCOUNT } from "../delivery/mod.ts";
import type { EmbeddedNatsOptions } from "../embedded_nats_options.ts";

export interface GrantsHost {
  readonly accounts: ReadonlyMap<string, Account>;
  options(): EmbeddedNatsOptions;
  /** The name of the in-process buses' account. */
  streaming(): string;
}

export class JetStreamGrants implements JetStreamAccounts {
  readonly #host: GrantsHost;
  #listener: (() => void) | undefined;

  constructor(host: GrantsHost) {
    this.#host = host;
  }

  get streaming(): string {
    return this.#host.streaming();
  }

  /** Whether an account other than the streaming account has JetStream. An operator can add one at any time. */
  get mayIncludeOthers(): boolean {
    const { jetstream, operators } = this.#host.options();
    return jetstream === true && (operators !== undefined || this.names().some((name) => name !== this.streaming));
  }

  get system(): string | undefined {
    return this.#host.options().systemAccount;
  }

  names(): string[] {
    return [...this.#host.accounts.keys()].filter((name) => this.limitsOf(name) !== undefined);
  }

  limitsOf(name: string): AccountLimits | undefined {
    const { jetstream, isJetStreamOff, systemAccount, operators, accounts = [] } = this.#host.options();
    if (jetstream !== true || isJetStreamOff === true) return undefined;
    const granted = this.#host.accounts.get(name)?.configured?.options.jetStream;
    if (name !== this.streaming) return name === systemAccount ? undefined : granted;
    // Once accounts are configured, each must enable JetStream.
    const isAlone = operators === undefined &&
      accounts.every((each) => each.name === GLOBAL_ACCOUNT || each.name === systemAccount);
    return granted ?? (isAlone ? UNLIMITED_ACCOUNT : undefined);
  }

  onChange(listener: () => void): void {
    this.#listener = listener;
  }

  changed(): void {
    this.#listener?.();
  }
}
