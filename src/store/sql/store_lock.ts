/**
 * The lock in the database, for servers that take over from each other. Its holder moves a number once a second; who finds
 * it unmoved for long enough takes the lock. No clock of the database counts, and the Go server does the same.
 */
import type { Cancel, Clock } from "../../ports/clock.ts";
import { sleep } from "../../ports/clock.ts";
import type { Database, DatabaseRow, Query, Statement } from "../../ports/database.ts";
import type { Log } from "../../ports/log.ts";
import { StoreFailed } from "../../ports/store.ts";
import type { Millis } from "../../protocol/units.ts";
import { ANSWER_TIMEOUT, storeFailure } from "./context.ts";
import type { Dialect } from "./dialect.ts";

const TICK_INTERVAL: Millis = 1000;
/** Between two looks at a lock that another server holds. */
const LOOK_INTERVAL: Millis = 1500;
/** So many looks in a row find the number unmoved before the lock is taken. */
const LOOKS = 3;
/** After this long without a tick another server may soon have the lock: it is looked at before anything is written. */
const TRUST: Millis = 2500;

export interface StoreLockDependencies {
  readonly database: Database;
  readonly dialect: Dialect;
  readonly clock: Clock;
  readonly log: Log;
  /** Who this server is in the lock's row: up to 30 characters. */
  readonly owner: string;
}

/** Whose the lock is, and the number that its holder moves. */
interface Holder {
  readonly id: string;
  readonly tick: number;
}

const NOBODY: Holder = { id: "", tick: 0 };
const LOOK: Statement = { text: "SELECT id, tick FROM StoreLock FOR UPDATE" };

export class StoreLock {
  readonly #parts: StoreLockDependencies;
  #held = false;
  #lost: string | undefined;
  #confirmedAt: Millis = 0;
  #cancel: Cancel = () => {};
  #ticking: Promise<void> | undefined;
  /** Why the last tick failed. */
  #failure: string | undefined;

  constructor(parts: StoreLockDependencies) {
    this.#parts = parts;
  }

  /**
   * Resolves when this server has the lock beyond doubt: it may have been away for longer than another waits. Rejects with
   * StoreFailed: `io` when another has taken it, `full` when that cannot be found out at the moment.
   */
  confirm(): Promise<void> | void {
    this.#check();
    if (this.#held && !this.#isFresh) return this.#confirm();
  }

  #check(): void {
    if (this.#lost !== undefined) throw new StoreFailed("io", this.#lost);
  }

  get #isFresh(): boolean {
    return this.#parts.clock.now() - this.#confirmedAt < TRUST;
  }

  async #confirm(): Promise<void> {
    // What was under way may have been answered long ago.
    while (!this.#isFresh) {
      await this.#tick();
      this.#check();
      if (this.#failure !== undefined) throw new StoreFailed("full", this.#failure);
    }
  }

  /** Takes the lock if it is free, or its holder has fallen silent; that takes some seconds to find out. */
  async take(): Promise<boolean> {
    if (this.#held) return true;
    try {
      let seen: Holder | undefined;
      for (let looks = 0; looks <= LOOKS; looks++) {
        if (looks > 0) await sleep(this.#parts.clock, LOOK_INTERVAL);
        const other = await this.#try(looks === LOOKS ? seen : undefined);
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

  /** Takes a lock that is free, this server's, or `silent`'s; answers who else has it. */
  #try(silent?: Holder): Promise<Holder | undefined> {
    const { database, owner, clock } = this.#parts;
    const began = clock.now();
    return database.transaction(async (query) => {
      const holder = await this.#look(query);
      const isSilent = silent !== undefined && holder?.id === silent.id && holder.tick === silent.tick;
      if (holder !== undefined && holder.id !== "" && holder.id !== owner && !isSilent) return holder;
      await query(this.#write(holder));
      return undefined;
    }, ANSWER_TIMEOUT).then((other) => {
      if (other === undefined) this.#confirmedAt = began;
      return other;
    });
  }

  /** Which server has the lock: that cannot change before the transaction ends. */
  async #look(query: Query): Promise<Holder | undefined> {
    const { lockLockTable } = this.#parts.dialect;
    let [row] = await query(LOOK);
    if (row === undefined && lockLockTable !== undefined) {
      await query(lockLockTable);
      [row] = await query(LOOK);
    }
    return row === undefined ? undefined : holderOf(row);
  }

  /**
   * Moves the number; answers who has the lock now, if not this server. Without a transaction: the database would keep one
   * whose client has vanished for hours, and the lock from every server.
   */
  async #renew(): Promise<Holder | undefined> {
    const { database, dialect, owner, clock } = this.#parts;
    const began = clock.now();
    const move = dialect.statement("UPDATE StoreLock SET tick = tick + 1 WHERE id = ?", owner);
    await database.query(move, ANSWER_TIMEOUT);
    const [row] = await database.query(LOOK, ANSWER_TIMEOUT);
    const holder = row === undefined ? NOBODY : holderOf(row);
    if (holder.id !== owner) return holder;
    this.#confirmedAt = began;
  }

  #write(holder: Holder | undefined): Statement {
    const { dialect, owner } = this.#parts;
    if (holder === undefined) return dialect.statement("INSERT INTO StoreLock (id, tick) VALUES (?, ?)", owner, 1);
    const tick = holder.id === owner || holder.id === "" ? holder.tick + 1 : 1;
    return dialect.statement("UPDATE StoreLock SET id = ?, tick = ?", owner, tick);
  }

  #hold(): void {
    this.#held = true;
    this.#tickLater();
  }

  #tickLater(): void {
    const { clock } = this.#parts;
    this.#cancel = clock.wakeAt(clock.now() + TICK_INTERVAL, () => {
      this.#tick().then(() => {
        if (this.#held && this.#lost === undefined) this.#tickLater();
      }, () => {});
    });
  }

  /** A database that is away takes the lock from no server: it is looked at again. */
  #tick(): Promise<void> {
    return this.#ticking ??= this.#move().finally(() => this.#ticking = undefined);
  }

  async #move(): Promise<void> {
    const { log } = this.#parts;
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

  /** Leaves the lock to any other server. */
  async release(): Promise<void> {
    if (!this.#held) return;
    this.#held = false;
    this.#cancel();
    await this.#ticking;
    const { database, dialect, owner } = this.#parts;
    await database.query(dialect.statement("UPDATE StoreLock SET id = '', tick = 0 WHERE id = ?", owner));
  }
}

function holderOf([id, tick]: DatabaseRow): Holder {
  return { id: String(id ?? ""), tick: Number(tick) };
}
