/** Publishes to one stream with expected sequences and a send window. The first refusal ends it. */
import type { Cancel, Clock } from "../../ports/clock.ts";
import type { Millis, Sequence } from "../../protocol/units.ts";
import { CopyFailed } from "./copy_failed.ts";
import { CopyWindow } from "./copy_window.ts";
import { createInbox, headers, type Msg, type NatsConnection } from "./library.ts";
import { verdictOn } from "./publish_reply.ts";
import { EXPECTED } from "./target.ts";

/** Only a timeout reveals a lost reply. */
const SILENCE: Millis = 2_000;

interface Waiting {
  readonly isOver: () => boolean;
  readonly resolve: () => void;
  readonly reject: (error: CopyFailed) => void;
}

export class Publishing {
  readonly #connection: NatsConnection;
  readonly #clock: Clock;
  readonly #window: CopyWindow;
  readonly #onStored: (count: number) => void;
  readonly #inbox = createInbox();
  readonly #subscription: { unsubscribe(): void };
  #waiting: Waiting | undefined;
  #failure: CopyFailed | undefined;
  #heard: Millis;
  #cancel: Cancel | undefined;

  /** `last`: the stream's last sequence. `stored`: called with the number of newly stored messages. */
  constructor(connection: NatsConnection, clock: Clock, last: Sequence, stored: (count: number) => void) {
    this.#onStored = stored;
    this.#connection = connection;
    this.#clock = clock;
    this.#window = new CopyWindow(last);
    this.#heard = clock.now();
    this.#subscription = connection.subscribe(`${this.#inbox}.*`, {
      callback: (error, message) => error === null ? this.#replied(message) : this.#fail("again", error.message),
    });
  }

  /** The sequence that comes next. */
  get next(): Sequence {
    return this.#window.next;
  }

  /** Every message up to this sequence is stored. */
  get stored(): Sequence {
    return this.#window.stored;
  }

  /** Whether the window allows another message. */
  get hasCapacity(): boolean {
    return this.#failure === undefined && this.#window.hasCapacity;
  }

  /** Resolves when the window allows another message; rejects with CopyFailed. */
  capacity(): Promise<void> {
    return this.#until(() => this.#window.hasCapacity);
  }

  /** Resolves when everything is stored; rejects with CopyFailed. */
  drain(): Promise<void> {
    return this.#until(() => this.#window.isEmpty);
  }

  /** Without `data`, publishes a gap filler. */
  publish(subject: string, data?: Uint8Array): void {
    const { next } = this.#window;
    const header = headers();
    header.set(EXPECTED, String(next - 1));
    if (this.#window.isEmpty) this.#heard = this.#clock.now();
    this.#window.sent(data?.length);
    this.#watch();
    try {
      this.#connection.publish(subject, data, { headers: header, reply: `${this.#inbox}.${next}` });
    } catch (error) {
      // It is too large, or the connection was closed.
      this.#fail("impossible", `message ${next}: ${(error as Error).message}`);
    }
  }

  close(): void {
    this.#cancel?.();
    this.#subscription.unsubscribe();
    this.#failure ??= new CopyFailed("again", "closed");
  }

  #replied(message: Msg): void {
    this.#heard = this.#clock.now();
    const verdict = verdictOn(message.data, message.headers?.code ?? 0);
    const asked = Number(message.subject.slice(this.#inbox.length + 1));
    if (verdict.kind !== "stored") return this.#fail(verdict.kind, `message ${asked}: ${verdict.reason}`);
    if (verdict.sequence !== asked) {
      return this.#fail("impossible", `message ${asked} got the number ${verdict.sequence}: another stream takes them`);
    }
    this.#onStored(this.#window.confirm(asked));
    this.#look();
  }

  #until(isOver: () => boolean): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#waiting = { isOver, resolve, reject };
      this.#look();
    });
  }

  #look(): void {
    const waiting = this.#waiting;
    if (waiting === undefined || (this.#failure === undefined && !waiting.isOver())) return;
    this.#waiting = undefined;
    if (this.#failure === undefined) waiting.resolve();
    else waiting.reject(this.#failure);
  }

  #fail(code: CopyFailed["code"], reason: string): void {
    // The first failure is the cause; later messages are refused because of it.
    this.#failure ??= new CopyFailed(code, reason);
    this.#look();
  }

  /** Checks periodically for progress while replies are outstanding. */
  #watch(): void {
    this.#cancel ??= this.#clock.wakeAt(this.#heard + SILENCE, () => {
      this.#cancel = undefined;
      if (this.#window.isEmpty) return;
      if (this.#clock.now() < this.#heard + SILENCE) return this.#watch();
      this.#fail("again", "the stream does not acknowledge messages; its disk may be full");
    });
  }
}
