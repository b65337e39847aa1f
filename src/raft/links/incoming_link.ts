/** The receiving end of a link. It delivers messages and replies to pings. */
import type { Clock } from "../../ports/clock.ts";
import { type Connection, NetworkFailed } from "../../ports/network.ts";
import { FrameReader, framesIn } from "./frames.ts";
import type { RecordSeal } from "./record_seal.ts";
import { ReadBudget } from "../../ports/time_slices.ts";

const REPLY = new Uint8Array(1);

export interface IncomingLinkDependencies {
  readonly connection: Connection;
  readonly clock: Clock;
  /** Absent if the link is not encrypted. */
  readonly seal: RecordSeal | undefined;
  /** A message has arrived. The receiver owns `bytes`. */
  message(bytes: Uint8Array): void;
  /** All messages of one read have been delivered. */
  batchEnded(): void;
  /** The connection broke or the peer closed it. `fault` describes a protocol violation. */
  broken(fault: string | undefined): void;
}

export class IncomingLink {
  readonly #deps: IncomingLinkDependencies;
  #isClosed = false;
  #isResponding = false;

  constructor(deps: IncomingLinkDependencies) {
    this.#deps = deps;
    void this.#read();
  }

  /** Idempotent. No events follow. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    void this.#deps.connection.close();
  }

  /** Never rejects. */
  async #read(): Promise<void> {
    const { connection, clock, broken } = this.#deps;
    const reader = new FrameReader();
    let fault: string | undefined;
    try {
      for (const budget = new ReadBudget(clock);;) {
        const count = await connection.read(reader.freeSpace());
        if (count === 0 || this.#isClosed) break;
        const begun = clock.now();
        reader.filled(count);
        this.#handOut(reader);
        if (budget.spend(count, begun)) await budget.pause();
      }
    } catch (error) {
      if (!(error instanceof NetworkFailed)) fault = (error as Error).message;
    }
    if (this.#isClosed) return;
    this.close();
    broken(fault);
  }

  #handOut(reader: FrameReader): void {
    const { seal, batchEnded } = this.#deps;
    let handedOut = false;
    for (let frame = reader.next(); frame !== undefined && !this.#isClosed; frame = reader.next()) {
      for (const message of seal === undefined ? [frame] : framesIn(seal.open(frame))) {
        if (message.length === 0) this.#respond();
        else this.#deps.message(reader.keep(message));
        handedOut ||= message.length > 0;
      }
    }
    if (handedOut) batchEnded();
  }

  #respond(): void {
    if (this.#isResponding) return;
    this.#isResponding = true;
    const done = () => this.#isResponding = false;
    // The read loop reports a broken connection.
    this.#deps.connection.write(REPLY).then(done, done);
  }
}
