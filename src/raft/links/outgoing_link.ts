/** The sending end of a link. One write is in flight at a time, and later messages join the next write. */
import type { Clock } from "../../ports/clock.ts";
import type { Connection } from "../../ports/network.ts";
import type { Millis } from "../../protocol/units.ts";
import { FrameBuffer, lengthOf } from "./frames.ts";
import type { RecordSeal } from "./record_seal.ts";

/** More than a follower's replication window. Messages beyond this backlog go over NATS. */
const MAX_WAITING = 8 * 1024 * 1024;
const PING: readonly Uint8Array[] = [];

export interface OutgoingLinkDependencies {
  readonly connection: Connection;
  readonly clock: Clock;
  /** Absent if the link is not encrypted. */
  readonly seal: RecordSeal | undefined;
  /** The connection broke or the peer closed it. */
  broken(): void;
}

export class OutgoingLink {
  readonly #deps: OutgoingLinkDependencies;
  #filling = new FrameBuffer();
  #sending = new FrameBuffer();
  #isWriting = false;
  #isClosed = false;
  #askedAt: Millis | undefined;

  constructor(deps: OutgoingLinkDependencies) {
    this.#deps = deps;
    void this.#read();
  }

  /** Queues the message that consists of these parts for the next {@link push}. Returns false if the link cannot take it. */
  send(message: readonly Uint8Array[]): boolean {
    const { length } = this.#filling;
    if (this.#isClosed || (length > 0 && length + lengthOf(message) > MAX_WAITING)) return false;
    this.#filling.add(message);
    return true;
  }

  /** Writes the queued messages now, or after the write in flight. */
  push(): void {
    if (!this.#isWriting && this.#filling.length > 0) void this.#write();
  }

  /** Sends a ping, unless one is unanswered. */
  ask(): void {
    if (this.#askedAt !== undefined || this.#isClosed) return;
    // A ping ignores the backlog limit, because a dead peer may be the cause of the backlog.
    this.#filling.add(PING);
    this.#askedAt = this.#deps.clock.now();
    this.push();
  }

  /** How long a ping has been unanswered, or 0. */
  get silence(): Millis {
    return this.#askedAt === undefined ? 0 : this.#deps.clock.now() - this.#askedAt;
  }

  /** Idempotent. `broken` is not called afterwards. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    void this.#deps.connection.close();
  }

  /** Never rejects. */
  async #write(): Promise<void> {
    const { connection, seal } = this.#deps;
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

  /** Any byte counts as the reply to a ping. Never rejects. */
  async #read(): Promise<void> {
    const acks = new Uint8Array(16);
    try {
      while (await this.#deps.connection.read(acks) > 0) this.#askedAt = undefined;
    } catch {
      // A read error ends the link just as a close does.
    }
    this.#break();
  }

  #break(): void {
    if (this.#isClosed) return;
    this.close();
    this.#deps.broken();
  }
}
