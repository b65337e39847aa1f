/**
 * The store lock for fault tolerance mode: a lease in the database. The holder increments a counter once per second,
 * and a standby takes the lock if the counter stays unchanged for long enough. The database's clock is not used. The Go
 * server follows the same protocol.
 */
import type { Cancel, Clock } from "../../ports/clock.ts";
import { sleep } from "../../ports/clock.ts";
import type { Database, DatabaseRow, Query, Statement } from "../../ports/database.ts";
import type { Log } from "../../ports/log.ts";
import { StoreFailed } from "../../ports/store.ts";
import type { Millis } from "../../protocol/units.ts";
import { REPLY_TIMEOUT, storeFailure } from "./context.ts";
import type { Dialect } from "./dialect.ts";

const TICK_INTERVAL: Millis = 1000;
/** The interval at which a standby polls a lock that another server holds. */
const POLL_INTERVAL: Millis = 1500;
/** The lock is taken after this many consecutive polls find the counter unchanged. */
const POLLS = 3;
/** This long after the last renewal a standby may soon take over, so the lock is renewed before any statement. */
const LEASE_DURATION: Millis = 2500;

export interface StoreLockDependencies {
  readonly database: Database;
  readonly dialect: Dialect;
  readonly clock: Clock;
  readonly log: Log;
  /** This server's id in the lock row: up to 30 characters. */
  readonly owner: string;
}

/** The lock's holder and its counter. */
interface Holder {
  readonly id: string;
  readonly tick: number;
}

const NOBODY: Holder = { id: "", tick: 0 };
const LOOK: Statement = { text: "SELECT id, tick FROM StoreLock FOR UPDATE" };

export class StoreLock {
  readonly #deps: StoreLockDependencies;
  #held = false;
  #lost: string | undefined;
  #confirmedAt: Millis = 0;
  #cancel: Cancel = () => {};
  #ticking: Promise<void> | undefined;
  /** Why the last tick failed. */
  #failure: string | undefined;

  constructor(deps: StoreLockDependencies) {
    this.#deps = deps;
  }

  /**
   * Resolves when this server is certain to hold the lock; it may have been paused for longer than a standby waits.
   * Rejects with StoreFailed: `io` if another server took the lock, `full` if that cannot be determined now.
   */
  confirm(): Promise<void> | void {
    this.#check();
    if (this.#held && !this.#isFresh) return this.#confirm();
  }

  #check(): void {
    if (this.#lost !== undefined) throw new StoreFailed("io", this.#lost);
  }

  get #isFresh(): boolean {
    return this.#deps.clock.now() - this.#confirmedAt < LEASE_DURATION;
  }

  async #confirm(): Promise<void> {
    // This loops because the result of a renewal already in flight may be stale.
    while (!this.#isFresh) {
      await this.#tick();
      this.#check();
      if (this.#failure !== undefined) throw new StoreFailed("full", this.#failure);
    }
  }

  /** Takes the lock if it is free or its holder has stopped renewing it, which takes several seconds to detect. */
  async take(): Promise<boolean> {
    if (this.#held) return true;
    try {
      let seen: Holder | undefined;
      for (let looks = 0; looks <= POLLS; looks++) {
        if (looks > 0) await sleep(this.#deps.clock, POLL_INTERVAL);
        const other = await this.#try(looks === POLLS ? seen : undefined);
        if (other === undefined) {
          this.#hold();
          return true;
        }
        if (seen !== undefined && (other.id !== seen.id || other.tick !== seen.tick)) return false;
        seen = other;
      }
      return false;
    } catch (error) {
      throw storeFailure(error, "ft: fatal error getting the store lock");
    }
  }

  /** Takes the lock if it is free, already ours, or unchanged from `silent`. Otherwise returns its holder. */
  #try(silent?: Holder): Promise<Holder | undefined> {
    const { database, owner, clock } = this.#deps;
    const began = clock.now();
    return database.transaction(async (query) => {
      const holder = await this.#look(query);
      const isSilent = silent !== undefined && holder?.id === silent.id && holder.tick === silent.tick;
      if (holder !== undefined && holder.id !== "" && holder.id !== owner && !isSilent) return holder;
      await query(this.#write(holder));
      return undefined;
    }, REPLY_TIMEOUT).then((other) => {
      if (other === undefined) this.#confirmedAt = began;
      return other;
    });
  }

  /** Reads the holder, and locks it against changes until the transaction ends. */
  async #look(query: Query): Promise<Holder | undefined> {
    const { lockLockTable } = this.#deps.dialect;
    let [row] = await query(LOOK);
    if (row === undefined && lockLockTable !== undefined) {
      await query(lockLockTable);
      [row] = await query(LOOK);
    }
    return row === undefined ? undefined : holderOf(row);
  }

  /**
   * Increments the counter, and returns the holder if it is not this server. It uses no transaction: the database would
   * keep a vanished client's transaction open for hours, locking out every server.
   */
  async #renew(): Promise<Holder | undefined> {
    const { database, dialect, owner, clock } = this.#deps;
    const began = clock.now();
    const move = dialect.statement("UPDATE StoreLock SET tick = tick + 1 WHERE id = ?", owner);
    await database.query(move, REPLY_TIMEOUT);
    const [row] = await database.query(LOOK, REPLY_TIMEOUT);
    const holder = row === undefined ? NOBODY : holderOf(row);
    if (holder.id !== owner) return holder;
    this.#confirmedAt = began;
  }

  #write(holder: Holder | undefined): Statement {
    const { dialect, owner } = this.#deps;
    if (holder === undefined) return dialect.statement("INSERT INTO StoreLock (id, tick) VALUES (?, ?)", owner, 1);
    const tick = holder.id === owner || holder.id === "" ? holder.tick + 1 : 1;
    return dialect.statement("UPDATE StoreLock SET id = ?, tick = ?", owner, tick);
  }

  #hold(): void {
    this.#held = true;
    this.#tickLater();
  }

  #tickLater(): void {
    const { clock } = this.#deps;
    this.#cancel = clock.wakeAt(clock.now() + TICK_INTERVAL, () => {
      this.#tick().then(() => {
        if (this.#held && this.#lost === undefined) this.#tickLater();
      }, () => {});
    });
  }

  /** Renews the lock. An unreachable database does not mean that the lock is lost, so the next tick retries. */
  #tick(): Promise<void> {
    return this.#ticking ??= this.#move().finally(() => this.#ticking = undefined);
  }

  async #move(): Promise<void> {
    const { log } = this.#deps;
    try {
      const other = await this.#renew();
      this.#failure = undefined;
      if (other === undefined || !this.#held) return;
      const who = other.id === "" ? "another server has had it" : `server "${other.id}" has taken it`;
      this.#lost = `lost store lock: ${who}`;
    } catch (error) {
      const { message } = storeFailure(error, "Unable to update store lock") as Error;
      if (this.#failure === undefined) log.error(message);
      this.#failure = message;
    }
  }

  /** Releases the lock, so that another server can take it immediately. */
  async release(): Promise<void> {
    if (!this.#held) return;
    this.#held = false;
    this.#cancel();
    await this.#ticking;
    const { database, dialect, owner } = this.#deps;
    await database.query(dialect.statement("UPDATE StoreLock SET id = '', tick = 0 WHERE id = ?", owner));
  }
}

function holderOf([id, tick]: DatabaseRow): Holder {
  return { id: String(id ?? ""), tick: Number(tick) };
}
