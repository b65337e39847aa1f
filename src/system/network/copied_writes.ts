/**
 * Before Deno 2.9, closing a socket does not end its write in flight, which keeps its whole buffer for as long as the peer
 * reads nothing. Writing small copies lets the close of a stalled client free a large message.
 */
const PART_BYTES = 16 * 1024;
const SPARE_MAX = 32;
/** Copies take more system calls, so a write of moderate size goes without them, unless its buffer is far larger. */
const DIRECT_MAX = 256 * 1024, UNUSED_MAX = 64 * 1024;

const spare: Uint8Array[] = [];

/** Whether a write of these bytes that hangs would keep much memory. */
export function keepsMuch({ length, buffer }: Uint8Array): boolean {
  return length > DIRECT_MAX || buffer.byteLength - length > UNUSED_MAX;
}

export class CopiedWrites {
  readonly #write: (bytes: Uint8Array) => Promise<void>;
  #reject: ((error: Error) => void) | undefined;

  constructor(write: (bytes: Uint8Array) => Promise<void>) {
    this.#write = write;
  }

  async write(bytes: Uint8Array): Promise<void> {
    const part = spare.pop() ?? new Uint8Array(PART_BYTES);
    for (let at = 0; at < bytes.length; at += PART_BYTES) {
      const source = bytes.subarray(at, at + PART_BYTES);
      part.set(source);
      await this.#untilAborted(this.#write(part.subarray(0, source.length)));
    }
    this.#reject = undefined;
    // After a failure the runtime may still send from the part, so nobody else must fill it.
    if (spare.length < SPARE_MAX) spare.push(part);
  }

  /** Rejects the write in flight, if there is one. */
  abort(error: () => Error): void {
    this.#reject?.(error());
  }

  #untilAborted(written: Promise<void>): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#reject = reject;
      written.then(resolve, reject);
    });
  }
}
