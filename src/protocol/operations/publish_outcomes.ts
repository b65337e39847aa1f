/** The result for each message of a publish. */
import { type ApiError, ApiErrors, notStored } from "../jetstream/core.ts";
import { type AckDetails, isRefusal, type Outcome } from "./outcomes.ts";
import type { Sequence } from "../units.ts";

export interface Stored {
  readonly sequence: Sequence;
  /** The message was already stored, or it belongs to a batch and is not stored. */
  readonly isDuplicate: boolean;
  /** The previous sequence of the message's subject, if it is needed. */
  readonly previous?: Sequence | undefined;
  readonly details?: AckDetails;
}

/** Iterates over the results in message order. */
export class PublishOutcomes {
  readonly #outcome: Outcome;
  #index = -1;
  #stored = 0;
  /** The next index in the list of unstored messages. */
  #exception = 0;

  constructor(outcome: Outcome) {
    this.#outcome = outcome;
  }

  /** Returns the result for the next message. */
  next(): Stored | ApiError {
    const outcome = this.#outcome;
    if (isRefusal(outcome)) {
      const { streamSealed } = ApiErrors;
      return outcome.text === streamSealed.description ? streamSealed : notStored(outcome.text);
    }
    if (outcome.kind !== "published") throw new Error(`publishing ended as "${outcome.kind}"`);
    this.#index++;
    const exception = outcome.unstored?.[this.#exception];
    const details = outcome.details?.[this.#index];
    if (exception?.index !== this.#index) {
      const place = this.#stored++;
      const stored = { sequence: outcome.first + place, isDuplicate: false, previous: outcome.previous?.[place] };
      return details === undefined ? stored : { ...stored, details };
    }
    this.#exception++;
    const { why } = exception;
    return "duplicateOf" in why ? { sequence: why.duplicateOf, isDuplicate: true, ...(details && { details }) } : why;
  }
}
