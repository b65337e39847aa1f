/** The sessions of the status page, limited in number and lifetime. */
import type { Cancel, Clock } from "../ports/clock.ts";
import type { Random } from "../ports/random.ts";
import { hexOf } from "../protocol/bytes/bytes.ts";
import type { Millis } from "../protocol/units.ts";
import type { UserCommands } from "./user_commands.ts";

export interface PageSession {
  readonly user: string;
  readonly commands: UserCommands;
}

interface Kept extends PageSession {
  readonly end: Millis;
  usedAt: Millis;
}

/** The maximum lifetime of a session in seconds. */
export const SESSION_SECONDS = 8 * 3_600;
/** An idle session ends after this long. */
const IDLE_MAX: Millis = 30 * 60_000;
const SESSIONS_MAX = 50;
const SWEEP: Millis = 60_000;
const ID_BYTES = 32;

export class PageSessions {
  readonly #clock: Clock;
  readonly #random: Random;
  /** Oldest first. */
  readonly #sessions = new Map<string, Kept>();
  #sweep: Cancel | undefined;

  constructor(clock: Clock, random: Random) {
    this.#clock = clock;
    this.#random = random;
  }

  /** Returns the new session's ID. At the limit the oldest session is evicted. */
  begin(session: PageSession): string {
    const id = new Uint8Array(ID_BYTES);
    this.#random.fill(id);
    const name = hexOf(id);
    const now = this.#clock.now();
    this.#sessions.set(name, { ...session, end: now + SESSION_SECONDS * 1_000, usedAt: now });
    const [oldest] = this.#sessions.keys();
    if (this.#sessions.size > SESSIONS_MAX) this.end(oldest!);
    this.#sweepLater();
    return name;
  }

  find(id: string): PageSession | undefined {
    this.#endOld();
    const session = this.#sessions.get(id);
    if (session !== undefined) session.usedAt = this.#clock.now();
    return session;
  }

  end(id: string): void {
    const session = this.#sessions.get(id);
    this.#sessions.delete(id);
    void session?.commands.close();
  }

  close(): void {
    this.#sweep?.();
    for (const id of [...this.#sessions.keys()]) this.end(id);
  }

  #endOld(): void {
    const now = this.#clock.now();
    for (const [id, { end, usedAt, commands }] of this.#sessions) {
      if (now >= end || now - usedAt >= IDLE_MAX || !commands.isOpen) this.end(id);
    }
  }

  #sweepLater(): void {
    this.#sweep ??= this.#clock.wakeAt(this.#clock.now() + SWEEP, () => {
      this.#sweep = undefined;
      this.#endOld();
      if (this.#sessions.size > 0) this.#sweepLater();
    });
  }
}
