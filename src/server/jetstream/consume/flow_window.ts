/**
 * The flow-control window of a push consumer, in bytes. A request goes out when the window is half full. Each reply frees
 * the bytes that were sent before its request, and doubles the window.
 *
 * Invariant: while the window is full, a request is open.
 */

const LARGEST = 32 * 1024 * 1024;
const FIRST = LARGEST / 16;

export class FlowWindow {
  #size = FIRST;
  #inFlight = 0;
  /** The bytes that the reply to the open request frees; `undefined` if no request is open. */
  #requested: number | undefined;

  get isFull(): boolean {
    return this.#inFlight > this.#size;
  }

  /** Returns whether a request must be sent now. */
  sent(bytes: number): boolean {
    this.#inFlight += bytes;
    if (this.#requested !== undefined || this.#inFlight <= this.#size / 2) return false;
    this.ask();
    return true;
  }

  /** Records that a request was sent. */
  ask(): void {
    this.#requested = this.#inFlight;
  }

  replied(): void {
    this.#inFlight -= this.#requested ?? 0;
    this.#requested = undefined;
    // One large message can overfill the window. The next message must fit, because only it triggers the next request.
    this.#size = Math.max(Math.min(LARGEST, 2 * this.#size), this.#inFlight);
  }
}
