/**
 * Admits password comparisons at the rate that the hasher finishes them. The newest login goes first: in a reconnect storm
 * the oldest are those whose clients have given up, and serving them in order would make every client give up.
 */
import type { Clock } from "../../../ports/clock.ts";
import type { PasswordHasher } from "../../../ports/password_hasher.ts";
import type { Millis } from "../../../protocol/units.ts";

const WAIT_MAX: Millis = 10_000;
/** The second comparison keeps the hasher's thread busy while the result of the first is on its way. */
const RUNNING_MAX = 2;

export class HashQueue {
  readonly #hasher: Pick<PasswordHasher, "compare">;
  readonly #clock: Clock;
  /** The oldest first. Each belongs to a connection, which limits their number. */
  readonly #waiting: { readonly until: Millis; readonly resume: (hasTurn: boolean) => void }[] = [];
  #running = 0;

  constructor(hasher: Pick<PasswordHasher, "compare">, clock: Clock) {
    this.#hasher = hasher;
    this.#clock = clock;
  }

  /** As {@link PasswordHasher.compare}. Returns `undefined` if the comparison has not had its turn in time. */
  async compare(password: string, hash: string, bytes?: Uint8Array): Promise<boolean | undefined> {
    const until = this.#clock.now() + WAIT_MAX;
    if (this.#running < RUNNING_MAX) this.#running++;
    else if (!await new Promise<boolean>((resume) => this.#waiting.push({ until, resume }))) return undefined;
    const isSame = await this.#hasher.compare(password, hash, bytes);
    this.#passTurn();
    return isSame;
  }

  #passTurn(): void {
    while ((this.#waiting[0]?.until ?? Infinity) <= this.#clock.now()) this.#waiting.shift()?.resume(false);
    const next = this.#waiting.pop();
    if (next === undefined) this.#running--;
    else next.resume(true);
  }
}
