/** The end of a link that sends. One write is under way; what comes meanwhile goes with the next. */
import type { Clock } from "../../ports/clock.ts";
import type { Connection } from "../../ports/network.ts";
import type { Millis } from "../../protocol/units.ts";
import { FrameBuffer } from "./frames.ts";
import type { RecordSeal } from "./record_seal.ts";

/** Beyond what a leader has under way to one follower, nothing waits here: it goes over NATS. */
const MAX_WAITING = 8 * 1024 * 1024;
const QUESTION = new Uint8Array(0);

export interface OutgoingLinkDependencies {
  readonly connection: Connection;
  readonly clock: Clock;
  /** Absent where the link is not encrypted. */
  readonly seal: RecordSeal | undefined;
  /** The connection broke, or the other end closed it. */
  broken(): void;
}

export class OutgoingLink {
  readonly #parts: OutgoingLinkDependencies;
  #filling = new FrameBuffer();
  #sending = new FrameBuffer();
  #isWriting = false;
  #isClosed = false;
  #askedAt: Millis | undefined;

  constructor(parts: OutgoingLinkDependencies) {
    this.#parts = parts;
    void this.#read();
  }

  /** Takes `message` along with the next {@link push}; `false`, and nothing is taken, where that cannot be. */
  send(message: Uint8Array): boolean {
    const { length } = this.#filling;
    if (this.#isClosed || (length > 0 && length + message.length > MAX_WAITING)) return false;
    this.#filling.add(message);
    return true;
  }

  /** What was given to {@link send} goes out now, or after the write that is under way. */
  push(): void {
    if (!this.#isWriting && this.#filling.length > 0) void this.#write();
  }

  /** Asks whether the other end is alive, unless that was asked and not answered yet. */
  ask(): void {
    if (this.#askedAt !== undefined || this.#isClosed) return;
    // However much waits: that may be because the other end is gone.
    this.#filling.add(QUESTION);
    this.#askedAt = this.#parts.clock.now();
    this.push();
  }

  /** For how long a question has waited for its answer; 0 when none does. */
  get silence(): Millis {
    return this.#askedAt === undefined ? 0 : this.#parts.clock.now() - this.#askedAt;
  }

  /** Idempotent; `broken` is not called any more. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    void this.#parts.connection.close();
  }

  /** Never rejects. */
  async #write(): Promise<void> {
    const { connection, seal } = this.#parts;
    this.#isWriting = true;
    try {
      while (this.#filling.length > 0 && !this.#isClosed) {
        const sending = this.#filling;
        this.#filling = this.#sending;
        this.#sending = sending;
        await connection.write(seal === undefined ? sending.view() : seal.seal(sending.view()));
        sending.clear();
      }
    } catch {
      this.#break();
    }
    this.#isWriting = false;
  }

  /** Whatever comes is an answer. Never rejects. */
  async #read(): Promise<void> {
    const answers = new Uint8Array(16);
    try {
      while (await this.#parts.connection.read(answers) > 0) this.#askedAt = undefined;
    } catch {
      // Broken, which is the same here.
    }
    this.#break();
  }

  #break(): void {
    if (this.#isClosed) return;
    this.close();
    this.#parts.broken();
  }
}
