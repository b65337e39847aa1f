/** The server's lifetime counters, including the traffic of closed connections. */

export interface Traffic {
  readonly inMessages: number;
  readonly inBytes: number;
  readonly outMessages: number;
  readonly outBytes: number;
}

export class Totals implements Traffic {
  connections = 0;
  slowConsumers = 0;
  /** The clients that were closed because they did not answer pings. */
  staleConnections = 0;
  /** The logins that `resolver_pinned_accounts` has refused. */
  pinnedAccountFailures = 0;
  inMessages = 0;
  inBytes = 0;
  outMessages = 0;
  outBytes = 0;
  /** The number of requests for each monitoring page. */
  readonly requests = new Map<string, number>();
  readonly #accounts = new WeakMap<object, Totals>();

  /** Returns the share of an account. It is counted separately. */
  of(account: object): Totals {
    const share = this.#accounts.get(account) ?? new Totals();
    this.#accounts.set(account, share);
    return share;
  }

  /** Counts a request for a monitoring page. */
  count(path: string): void {
    this.requests.set(path, (this.requests.get(path) ?? 0) + 1);
  }

  /** Adds the traffic of a closed connection. */
  add(traffic: Traffic): void {
    this.inMessages += traffic.inMessages;
    this.inBytes += traffic.inBytes;
    this.outMessages += traffic.outMessages;
    this.outBytes += traffic.outBytes;
  }

  /** Returns the sum of these counters and `others`. */
  plus(others: Iterable<Traffic>): Totals {
    const sum = new Totals();
    sum.connections = this.connections;
    sum.slowConsumers = this.slowConsumers;
    sum.add(this);
    for (const traffic of others) sum.add(traffic);
    return sum;
  }
}
