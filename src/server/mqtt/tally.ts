/** Combines the decisions of the streams that capture one message into one verdict. */
import type { ApiError } from "../../protocol/jetstream/mod.ts";
import type { StreamChannel } from "../../streaming/mod.ts";

/** The code of an account's exceeded storage limit. Other refusals for lack of space have the status 503. */
const ACCOUNT_FULL = 10_002;

/**
 * With `mayBeStored`, some stream has the message or may yet store it. With `isForSpace`, every refusal is for lack of
 * space, so the streams may have stored an earlier copy.
 */
export type Verdict =
  | { readonly kind: "stored" }
  | { readonly kind: "failed"; readonly text: string; readonly mayBeStored: boolean; readonly isForSpace: boolean };

export const STORED: Verdict = { kind: "stored" };

/** The channels of the streams that have a message from an earlier attempt. None of them is uninvited. */
export type Holders = ReadonlySet<string>;

export interface Capture {
  readonly channel: StreamChannel;
  /** The account's name, if the message reaches the stream through an import. */
  readonly account?: string;
  /**
   * Any account can add such a stream to a public export, so it must not stop the publishers. It does not affect the
   * verdict, is awaited only while its copy is being committed, and is never read.
   */
  readonly isUninvited?: boolean;
}

interface Listener {
  decide(verdict: Verdict): void;
  refusedBy(capture: Capture, why: string): void;
}

export class Tally {
  readonly #holders: Holders | undefined;
  readonly #listener: Listener;
  /** One entry for each copy that is awaited. */
  readonly #undecided: Capture[] = [];
  /** The uninvited streams that have been given the message, and have neither queued nor refused it. */
  readonly #silent = new Set<Capture>();
  /** The account's own stream must receive the message. A weighted mapping may pass over one beyond an import. */
  #isOwnUnreached: boolean;
  #isPublished = false;
  #isStoredSomewhere: boolean;
  #refusal: string | undefined;
  #isForSpace = true;

  constructor(captures: readonly Capture[], holders: Holders | undefined, listener: Listener) {
    this.#holders = holders;
    this.#listener = listener;
    this.#isOwnUnreached = captures.some((each) => each.account === undefined && !this.holds(each));
    this.#isStoredSomewhere = captures.some((each) => this.holds(each));
  }

  holds({ channel }: Capture): boolean {
    return this.#holders?.has(channel.name) === true;
  }

  /** The stream is about to receive a copy. Overlapping imports give it several. */
  offered(capture: Capture): void {
    if (capture.account === undefined) this.#isOwnUnreached = false;
    if (capture.isUninvited === true) this.#silent.add(capture);
    else this.#undecided.push(capture);
  }

  /** A stream queues a copy for the log while it is published, or never. */
  queued(capture: Capture): void {
    if (capture.isUninvited !== true || this.#isPublished) return;
    this.#silent.delete(capture);
    this.#undecided.push(capture);
  }

  /** Called after the last {@link offered}. A stream may decide before that. */
  published(): void {
    this.#isPublished = true;
    for (const capture of this.#silent) this.#listener.refusedBy(capture, "check its limits and those of its account");
    this.#silent.clear();
    this.#conclude();
  }

  decided(capture: Capture, refusal: ApiError | undefined): void {
    const at = this.#undecided.indexOf(capture);
    if (at >= 0) this.#undecided.splice(at, 1);
    else if (!this.#silent.delete(capture)) return;
    if (refusal !== undefined) this.#listener.refusedBy(capture, refusal.description);
    if (capture.isUninvited === true) return this.#conclude();
    if (refusal !== undefined) this.#isForSpace &&= refusal.code === 503 || refusal.err_code === ACCOUNT_FULL;
    if (refusal === undefined) this.#isStoredSomewhere = true;
    // Another account's reasons are not for this publisher.
    else if (capture.account !== undefined) this.#refusal ??= "a stream of another account has refused the message";
    else this.#refusal = `the stream has refused the message: ${refusal.description}`;
    this.#conclude();
  }

  #conclude(): void {
    if (!this.#isPublished || this.#isOwnUnreached || this.#undecided.length > 0) return;
    const [text, mayBeStored, isForSpace] = [this.#refusal, this.#isStoredSomewhere, this.#isForSpace];
    this.#listener.decide(text === undefined ? STORED : { kind: "failed", text, mayBeStored, isForSpace });
  }
}
