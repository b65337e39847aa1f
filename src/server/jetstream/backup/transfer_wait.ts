/** The one place where a backup or a restore waits for its client. */
import type { Clock } from "../../../ports/clock.ts";
import type { Millis } from "../../../protocol/units.ts";

/** nats-server gives up after 5 s. A client that is merely slow gets longer here. */
const CLIENT_TIMEOUT: Millis = 15_000;

/** The transfer cannot go on. `status` is what a backup's client is told. */
export class TransferAborted extends Error {
  override readonly name = "TransferAborted";
  constructor(message: string, readonly status: 408 | 500 = 500) {
    super(message);
  }
}

export class TransferWait {
  readonly #clock: Clock;
  #wake: (() => void) | undefined;
  #failure: TransferAborted | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The client has sent something. */
  notify(): void {
    this.#wake?.();
  }

  abort(failure: TransferAborted): void {
    this.#failure ??= failure;
    this.notify();
  }

  /** Throws TransferAborted if the transfer was aborted. */
  check(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }

  /** Rejects with TransferAborted after an abort, and when the client is silent for too long. */
  async until(isReady: () => boolean): Promise<void> {
    while (this.#failure === undefined && !isReady()) {
      const cancel = this.#clock.wakeAt(
        this.#clock.now() + CLIENT_TIMEOUT,
        () => this.abort(new TransferAborted(`the client was silent for ${CLIENT_TIMEOUT / 1000} s`, 408)),
      );
      await new Promise<void>((resolve) => this.#wake = resolve);
      cancel();
    }
    this.check();
  }
}
