/** The NATS accounts that have JetStream. A reload or a resolver can change them at any time. */
import type { AccountLimits } from "../protocol/jetstream/account_limits.ts";

export interface JetStreamAccounts {
  /** The name of the account that has the STAN channels. */
  readonly streaming: string;
  /** The name of the system account, if there is one. */
  readonly system: string | undefined;
  /** The accounts that have JetStream now. In operator mode, only those whose JWT is loaded. */
  names(): Iterable<string>;
  /** Returns `undefined` if the account has no JetStream. */
  limitsOf(account: string): AccountLimits | undefined;
  /** Calls `listener` after any of the above may have changed. There is one listener. */
  onChange(listener: () => void): void;
}
