/** A TCP proxy between two servers that records both directions, one character per byte. */
import { textOf } from "../../../src/nats/wire/frames.ts";
import { writeWhole } from "../whole_write.ts";

export class Tap {
  /** The port to dial instead of the target port. */
  readonly port: number;
  /** The bytes that the dialing side has sent, and those that it has received. */
  said = "";
  told = "";
  readonly #listener: Deno.Listener;
  readonly #to: number;
  readonly #connections = new Set<Deno.Conn>();
  /** Connections that forward nothing any more, not even a close. */
  readonly #stalled = new Set<Deno.Conn>();

  constructor(to: number) {
    this.#to = to;
    this.#listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
    this.port = (this.#listener.addr as Deno.NetAddr).port;
    void this.#accept();
  }

  /** Clears the recording. */
  clear(): void {
    this.said = this.told = "";
  }

  /** Closes the current connections. New ones are still accepted. */
  cut(): void {
    for (const connection of this.#connections) close(connection);
    this.#connections.clear();
  }

  /** Makes the current connections drop all traffic, as in a network outage. New ones are still accepted. */
  stall(): void {
    for (const connection of this.#connections) this.#stalled.add(connection);
  }

  close(): void {
    this.#listener.close();
    this.cut();
  }

  async #accept(): Promise<void> {
    for (;;) {
      try {
        const near = await this.#listener.accept();
        const far = await Deno.connect({ hostname: "127.0.0.1", port: this.#to }).catch(() => undefined);
        if (far === undefined) {
          near.close();
          continue;
        }
        for (const one of [near, far] as Deno.TcpConn[]) {
          one.setNoDelay(true);
          this.#connections.add(one);
        }
        void this.#pass(near, far, (text) => this.said += text);
        void this.#pass(far, near, (text) => this.told += text);
      } catch {
        return;
      }
    }
  }

  async #pass(from: Deno.Conn, to: Deno.Conn, keep: (text: string) => void): Promise<void> {
    const buffer = new Uint8Array(65_536);
    try {
      for (let count = await from.read(buffer); count !== null; count = await from.read(buffer)) {
        if (this.#stalled.has(from)) return;
        keep(textOf(buffer, 0, count));
        await writeWhole(to, buffer.subarray(0, count));
      }
    } catch {
      // Closed by either side or by the test.
    }
    if (this.#stalled.has(from)) return;
    close(from);
    close(to);
  }
}

function close(connection: Deno.Conn): void {
  try {
    connection.close();
  } catch {
    // Closed already.
  }
}
