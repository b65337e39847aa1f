/** Admits password comparisons at the rate that the hasher finishes them. */
import type { Clock } from "../../../ports/clock.ts";
import { LoginQueue } from "../../../ports/login_queue.ts";
import type { PasswordHasher } from "../../../ports/password_hasher.ts";
import type { Millis } from "../../../protocol/units.ts";

const WAIT_MAX: Millis = 10_000;
/** The second comparison keeps the hasher's thread busy while the result of the first is on its way. */
const RUNNING_MAX = 2;

export class HashQueue {
  readonly #hasher: Pick<PasswordHasher, "compare">;
  readonly #queue: LoginQueue;

  constructor(hasher: Pick<PasswordHasher, "compare">, clock: Clock) {
    this.#hasher = hasher;
    this.#queue = new LoginQueue(clock, RUNNING_MAX);
  }

  /** As {@link PasswordHasher.compare}. Returns `undefined` if the comparison has not had its turn in time. */
  async compare(password: string, hash: string, bytes?: Uint8Array): Promise<boolean | undefined> {
    if (!await this.#queue.enter(WAIT_MAX)) return undefined;
    return await this.#hasher.compare(password, hash, bytes).finally(() => this.#queue.leave());
  }
}
