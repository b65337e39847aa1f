/** Combines the decisions of the streams that capture one message into one verdict. */
import type { ApiError } from "../../protocol/jetstream/mod.ts";
import type { StreamChannel } from "../../streaming/mod.ts";

/** With `mayBeStored`, some stream has the message or may yet store it. */
export type Verdict =
  | { readonly kind: "stored" }
  | { readonly kind: "failed"; readonly text: string; readonly mayBeStored: boolean };

export const STORED: Verdict = { kind: "stored" };

/** The channels of the streams that have a message from an earlier attempt. */
export type Holders = ReadonlySet<string>;

export interface Capture {
  readonly channel: StreamChannel;
  /** The account's name, if the message reaches the stream through an import. */
  readonly account?: string;
  /** Such a stream does not affect the verdict, or any account could stop the publishers of a public export. */
  readonly isUninvited?: boolean;
}

interface Listener {
  decide(verdict: Verdict): void;
  refusedBy(capture: Capture, refusal: ApiError): void;
}

export class Tally {
  readonly #captures: readonly Capture[];
  readonly #holders: Holders | undefined;
  readonly #listener: Listener;
  /** One channel for each copy that has been admitted and is not decided. */
  readonly #undecided: string[] = [];
  /** The account's own stream must receive the message. A weighted mapping may pass over one beyond an import. */
  #isOwnUnreached: boolean;
  #isPublished = false;
  #isStoredSomewhere: boolean;
  #refusal: string | undefined;

  constructor(captures: readonly Capture[], holders: Holders | undefined, listener: Listener) {
    this.#captures = captures;
    this.#holders = holders;
    this.#listener = listener;
    this.#isOwnUnreached = captures.some((each) => each.account === undefined && !this.#holds(each));
    this.#isStoredSomewhere = captures.some((each) => each.isUninvited !== true && this.#holds(each));
  }

  /** Whether the message needs no further publish. */
  get isHeldByAll(): boolean {
    return this.#captures.length > 0 && this.#captures.every((each) => this.#holds(each));
  }

  /** Returns whether the stream needs the message. Overlapping imports give it several copies. */
  admits(channel: string): boolean {
    if (this.#holders?.has(channel) === true) return false;
    const capture = this.#captureOf(channel);
    if (capture !== undefined && capture.account === undefined) this.#isOwnUnreached = false;
    this.#undecided.push(channel);
    return true;
  }

  /** Called after the last {@link admits}. A stream may decide before that. */
  published(): void {
    this.#isPublished = true;
    this.#conclude();
  }

  decided(channel: string, refusal: ApiError | undefined): void {
    const [at, capture] = [this.#undecided.indexOf(channel), this.#captureOf(channel)];
    if (at < 0) return;
    this.#undecided.splice(at, 1);
    if (capture !== undefined && refusal !== undefined) this.#listener.refusedBy(capture, refusal);
    if (capture?.isUninvited === true) return this.#conclude();
    if (refusal === undefined) this.#isStoredSomewhere = true;
    // Another account's reasons are not for this publisher.
    else if (capture?.account !== undefined) this.#refusal ??= "a stream of another account has refused the message";
    else this.#refusal = `the stream has refused the message: ${refusal.description}`;
    this.#conclude();
  }

  #conclude(): void {
    if (!this.#isPublished || this.#isOwnUnreached || this.#undecided.length > 0) return;
    const [text, mayBeStored] = [this.#refusal, this.#isStoredSomewhere];
    this.#listener.decide(text === undefined ? STORED : { kind: "failed", text, mayBeStored });
  }

  #holds({ channel }: Capture): boolean {
    return this.#holders?.has(channel.name) === true;
  }

  #captureOf(channel: string): Capture | undefined {
    return this.#captures.find((each) => each.channel.name === channel);
  }
}
