/** Adapts a stream of `node:net` or of WebSocket messages to the reads and writes of the network port. */
import type { Duplex } from "node:stream";
import { type Address, type Connection, NetworkFailed } from "../../ports/network.ts";
import { networkFailure } from "./network_failures.ts";

/** The buffered bytes above which the stream is paused, and below which it resumes. */
const HIGH_WATER = 256 * 1024;
const LOW_WATER = 64 * 1024;

/** The base class of connections that read from a stream. Reading begins with {@link attach}. */
export abstract class StreamConnection implements Connection {
  abstract readonly local: Address;
  abstract readonly remote: Address;
  readonly #stream: Duplex;
  /** The unread chunks, from {@link #first} on. */
  readonly #chunks: Uint8Array[] = [];
  #first = 0;
  #waiting = 0;
  #paused = false;
  #attached = false;
  #ended = false;
  #failure: NetworkFailed | undefined;
  #writeFailure: NetworkFailed | undefined;
  #wakeReader: (() => void) | undefined;

  constructor(stream: Duplex) {
    this.#stream = stream;
    divertWriteErrors(stream, (cause) => this.#writeFailure ??= networkFailure("cannot write", cause));
    stream.on("close", () => this.#end());
    stream.on("error", (cause) => {
      this.#failure ??= networkFailure("the stream broke", cause);
      this.#end();
    });
  }

  /** Whether nothing has been read yet. */
  get untouched(): boolean {
    return !this.#attached;
  }

  async read(into: Uint8Array): Promise<number> {
    if (!this.#attached) this.attach();
    while (this.#first === this.#chunks.length) {
      if (this.#failure !== undefined) throw this.#failure;
      if (this.#ended) return 0;
      await new Promise<void>((resolve) => {
        this.#wakeReader = resolve;
        this.readerWaits();
      });
    }
    const chunk = this.#chunks[this.#first]!;
    const count = Math.min(chunk.length, into.length);
    into.set(count === chunk.length ? chunk : chunk.subarray(0, count));
    if (count < chunk.length) this.#chunks[this.#first] = chunk.subarray(count);
    else this.#first++;
    this.#waiting -= count;
    if (this.#first === this.#chunks.length) this.#chunks.length = this.#first = 0;
    if (this.#paused && this.#waiting < LOW_WATER) {
      this.#paused = false;
      this.#stream.resume();
    }
    return count;
  }

  write(bytes: Uint8Array): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.#ended) {
        reject(this.#failure ?? new NetworkFailed("ECLOSED", "cannot write: the connection is closed"));
        return;
      }
      this.#stream.write(bytes, (cause) => {
        if (cause) reject(networkFailure("cannot write", cause));
        else if (this.#writeFailure !== undefined) reject(this.#writeFailure);
        else resolve();
      });
    });
  }

  close(): void {
    this.#ended = true;
    this.#chunks.length = this.#first = this.#waiting = 0;
    this.#stream.destroy();
    this.#wake();
  }

  /** The input that has arrived and was not read. */
  get bufferBytes(): number {
    return this.#waiting;
  }

  protected get isReaderWaiting(): boolean {
    return this.#wakeReader !== undefined;
  }

  /** Called when a read finds no input. */
  protected readerWaits(): void {}

  /** Starts collecting the stream's chunks. */
  protected attach(): void {
    this.#attached = true;
    // Flowing mode takes half the CPU time of reading each chunk.
    this.#stream.on("data", (chunk: Uint8Array) => this.#take(chunk));
    this.#stream.on("end", () => this.#end());
    this.#stream.resume();
  }

  #take(chunk: Uint8Array): void {
    if (this.#ended) return;
    this.#chunks.push(chunk);
    this.#waiting += chunk.length;
    if (this.#waiting > HIGH_WATER && !this.#paused) {
      this.#paused = true;
      this.#stream.pause();
    }
    this.#wake();
  }

  #end(): void {
    this.#ended = true;
    this.#wake();
  }

  #wake(): void {
    const wake = this.#wakeReader;
    this.#wakeReader = undefined;
    wake?.();
  }
}

/** A stream destroys itself when a write fails, together with the input that the peer has sent before its reset. */
function divertWriteErrors(stream: Duplex, report: (cause: Error) => void): void {
  const reporting = (done: () => void) => (cause?: Error | null) => {
    if (cause) report(cause);
    done();
  };
  const [write, writeAll] = [stream._write.bind(stream), stream._writev?.bind(stream)];
  stream._write = (chunk, encoding, done) => write(chunk, encoding, reporting(done));
  if (writeAll !== undefined) stream._writev = (chunks, done) => writeAll(chunks, reporting(done));
}
