/** The end of a link that receives: hands out messages and answers questions whether this node is alive. */
import type { Clock } from "../../ports/clock.ts";
import { type Connection, NetworkFailed } from "../../ports/network.ts";
import { FrameReader, framesIn } from "./frames.ts";
import type { RecordSeal } from "./record_seal.ts";

/** Bytes read without a pause before other work gets its turn. */
const YIELD_BYTES = 256 * 1024;
const ANSWER = new Uint8Array(1);

export interface IncomingLinkDependencies {
  readonly connection: Connection;
  readonly clock: Clock;
  /** Absent where the link is not encrypted. */
  readonly seal: RecordSeal | undefined;
  /** A message came; `bytes` belongs to the receiver. */
  message(bytes: Uint8Array): void;
  /** What came together has been handed out. */
  batchEnded(): void;
  /** The connection broke, or the other end closed it; `fault`: it sent what no node sends. */
  broken(fault: string | undefined): void;
}

export class IncomingLink {
  readonly #parts: IncomingLinkDependencies;
  #isClosed = false;
  #isAnswering = false;

  constructor(parts: IncomingLinkDependencies) {
    this.#parts = parts;
    void this.#read();
  }

  /** Idempotent; nothing is told any more. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    void this.#parts.connection.close();
  }

  /** Never rejects. */
  async #read(): Promise<void> {
    const { connection, clock, broken } = this.#parts;
    const reader = new FrameReader();
    let fault: string | undefined;
    try {
      for (let share = 0;;) {
        const count = await connection.read(reader.room());
        if (count === 0 || this.#isClosed) break;
        reader.filled(count);
        this.#handOut(reader);
        share += count;
        if (share < YIELD_BYTES) continue;
        share = 0;
        await new Promise<void>((resolve) => clock.soon(resolve));
      }
    } catch (error) {
      if (!(error instanceof NetworkFailed)) fault = (error as Error).message;
    }
    if (this.#isClosed) return;
    this.close();
    broken(fault);
  }

  #handOut(reader: FrameReader): void {
    const { seal, batchEnded } = this.#parts;
    let handedOut = false;
    for (let frame = reader.next(); frame !== undefined && !this.#isClosed; frame = reader.next()) {
      for (const message of seal === undefined ? [frame] : framesIn(seal.open(frame))) {
        if (message.length === 0) this.#answer();
        else this.#parts.message(message.slice());
        handedOut ||= message.length > 0;
      }
    }
    if (handedOut) batchEnded();
  }

  #answer(): void {
    if (this.#isAnswering) return;
    this.#isAnswering = true;
    const done = () => this.#isAnswering = false;
    // That it is broken is told by reading.
    this.#parts.connection.write(ANSWER).then(done, done);
  }
}
