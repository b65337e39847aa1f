/**
 * The servers of a cluster exchange their connection counts, so that an account's limits apply to the whole cluster.
 */
import type { Cancel, Clock } from "../../../ports/clock.ts";
import type { Fields } from "../../../protocol/json/unchecked_fields.ts";
import type { Millis } from "../../../protocol/units.ts";
import type { Account } from "../delivery/mod.ts";

/** Changes within this time are published together. */
const DELAY: Millis = 50;
/** Counts are repeated every 30 seconds. A server that is silent for this long is considered gone. */
const SILENCE: Millis = 90_000;

export interface ConnectionCountsHost {
  readonly clock: Clock;
  readonly serverId: string;
  readonly accounts: ReadonlyMap<string, Account>;
  /** Publishes an account's counts in the system account. */
  tell(account: Account): void;
  /** Requests the counts of the other servers. */
  ask(account: Account): void;
}

interface ConnectionCounts {
  readonly connections: number;
  readonly leafNodes: number;
  readonly heard: Millis;
}

export class AccountConnections {
  readonly #board: ConnectionCountsHost;
  /** The accounts with local connections. Their counts have been requested from the other servers. */
  readonly #used = new Set<Account>();
  readonly #changed = new Set<Account>();
  /** By account, then by the server's id. */
  readonly #elsewhere = new Map<string, Map<string, ConnectionCounts>>();
  #next: Cancel | undefined;

  constructor(board: ConnectionCountsHost) {
    this.#board = board;
  }

  /** Called when a connection joins or leaves an account. */
  changed(account: Account): void {
    const { clock } = this.#board;
    this.#changed.add(account);
    this.#next ??= clock.wakeAt(clock.now() + DELAY, () => this.#tellChanges());
  }

  /** Publishes the counts again, and drops those of silent servers. */
  repeat(): void {
    const now = this.#board.clock.now();
    for (const account of this.#used) this.#board.tell(account);
    for (const [name, counts] of this.#elsewhere) {
      for (const [server, { heard }] of counts) if (now - heard > SILENCE) counts.delete(server);
      this.#count(name);
    }
  }

  /** Handles the counts of another server. */
  heard(fields: Fields): void {
    const [name, server] = [fields.text("acc"), fields.fields("server").text("id")];
    // Only loaded accounts matter. The counts of another are requested when it is first used.
    if (server === this.#board.serverId || !this.#board.accounts.has(name)) return;
    const counts = this.#elsewhere.get(name) ?? new Map<string, ConnectionCounts>();
    const leafNodes = fields.number("leafnodes");
    const connections = fields.number("conns") + leafNodes;
    if (connections === 0) counts.delete(server);
    else counts.set(server, { connections, leafNodes, heard: this.#board.clock.now() });
    this.#elsewhere.set(name, counts);
    this.#count(name);
  }

  /** Drops the counts of a server that has stopped. */
  left(server: string): void {
    for (const [name, counts] of this.#elsewhere) if (counts.delete(server)) this.#count(name);
  }

  close(): void {
    this.#next?.();
  }

  #tellChanges(): void {
    this.#next = undefined;
    for (const account of this.#changed) {
      if (!this.#used.has(account)) this.#board.ask(account);
      if (account.connections > 0) this.#used.add(account);
      else this.#used.delete(account);
      this.#board.tell(account);
    }
    this.#changed.clear();
  }

  #count(name: string): void {
    const counts = [...this.#elsewhere.get(name)?.values() ?? []];
    if (counts.length === 0) this.#elsewhere.delete(name);
    const account = this.#board.accounts.get(name);
    if (account === undefined) return;
    account.elsewhere = {
      connections: counts.reduce((sum, { connections }) => sum + connections, 0),
      leafNodes: counts.reduce((sum, { leafNodes }) => sum + leafNodes, 0),
    };
  }
}
