/**
 * Paces the inflation of one connection's WebSocket frames. A frame can grow a thousandfold, and the package inflates all
 * that have arrived, whether or not they are read.
 */
import type { Duplex } from "node:stream";
import type { Millis } from "../../protocol/units.ts";
import type { Intake } from "./web_socket_intake.ts";
import type { DeflateExtension } from "./web_socket_library.ts";

/** The most that a message inflates to while its connection is watched. A login with the largest will fits. */
const MAX_WATCHED_MESSAGE = 128 * 1024;
/** After more output than a usual login, all watched connections pause, so that the garbage collector keeps up. */
const USUAL_LOGIN = 16 * 1024;
const PAUSE: Millis = 20;
/** For the same reason, any connection pauses after a frame that has inflated to this size. */
const LARGE_OUTPUT = 2 * 1024 * 1024;
const LARGE_BYTES_PER_MILLI = 64 * 1024;

/** Resolves when the next frame of a watched connection may be inflated. */
let watchedTurn: Promise<unknown> = Promise.resolve();

export class Inflation {
  /** The output so far. */
  bytes = 0;
  readonly #inflater: DeflateExtension;
  readonly #maxMessage: number;
  #isWatched = false;

  /** `payloads` is paused while its reader lags. */
  constructor(inflater: DeflateExtension, payloads: Duplex, intake: Intake, onGrowth: () => void) {
    this.#inflater = inflater;
    this.#maxMessage = inflater._maxPayload;
    const decompress = inflater.decompress.bind(inflater);
    let earlier = 0;
    inflater.decompress = (data, isLast, done) => {
      // A message is inflated with its last fragment.
      const size = earlier + data.length;
      earlier = isLast ? 0 : size;
      if (!isLast) return decompress(data, isLast, done);
      const inflate = (finished?: (bytes: number) => void) => {
        if (payloads.destroyed) return finished?.(0);
        decompress(data, isLast, (error, inflated) => {
          finished?.(inflated?.length ?? MAX_WATCHED_MESSAGE);
          this.bytes += inflated?.length ?? 0;
          onGrowth();
          if (inflated === undefined || inflated.length < LARGE_OUTPUT) done(error, inflated);
          else setTimeout(done, inflated.length / LARGE_BYTES_PER_MILLI, error, inflated);
        });
      };
      const begin = () => this.#isWatched ? inWatchedTurn(inflate) : intake.admitInflation(size, inflate);
      if (payloads.isPaused()) payloads.once("resume", begin);
      else begin();
    };
  }

  set isWatched(isWatched: boolean) {
    this.#isWatched = isWatched;
    this.#inflater._maxPayload = Math.min(this.#maxMessage, isWatched ? MAX_WATCHED_MESSAGE : Infinity);
  }
}

/** A turn ends on time even if its inflation never finishes. */
function inWatchedTurn(inflate: (finished: (bytes: number) => void) => void): void {
  watchedTurn = watchedTurn.then(() =>
    new Promise<void>((resolve) => {
      const timer = setTimeout(resolve, PAUSE);
      inflate((bytes) => {
        if (bytes >= USUAL_LOGIN) return;
        clearTimeout(timer);
        resolve();
      });
    })
  );
}
