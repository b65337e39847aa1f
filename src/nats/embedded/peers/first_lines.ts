/** Reads the handshake lines of a connection between servers, one by one, before its session takes over. */
import { Buffer } from "node:buffer";
import { type Connection, NetworkFailed } from "../../../ports/network.ts";
import { latin1 } from "../../../protocol/bytes/bytes.ts";

const LINE_FEED = 10;
const LONGEST = 1 << 20;

export class FirstLines {
  /** The bytes that arrived after the lines that were read. */
  rest: Uint8Array = new Uint8Array(0);
  readonly #connection: Connection;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /** Returns the rest of the next line that begins with `verb`, skipping other lines. Rejects with NetworkFailed. */
  async next(verb: string): Promise<Uint8Array> {
    for (;;) {
      const end = this.rest.indexOf(LINE_FEED);
      if (end < 0) await this.#read(verb);
      else {
        const line = this.rest.subarray(0, end);
        this.rest = this.rest.subarray(end + 1);
        if (latin1(line, 0, Math.min(verb.length, end)) === verb) return line.subarray(verb.length);
      }
    }
  }

  async #read(verb: string): Promise<void> {
    const chunk = new Uint8Array(16 * 1024);
    const count = this.rest.length > LONGEST ? 0 : await this.#connection.read(chunk);
    if (count === 0) throw new NetworkFailed("", `the other server did not say ${verb}`);
    this.rest = Buffer.concat([this.rest, chunk.subarray(0, count)]);
  }
}
