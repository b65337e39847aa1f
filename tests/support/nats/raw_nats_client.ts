/** A byte-level NATS client for protocol tests: it sends its input verbatim and records what it receives. */
import type { ByteText } from "../../../src/protocol/bytes/byte_text.ts";
import type { Connection } from "../../../src/ports/network.ts";
import { latin1Bytes, textOf } from "../../../src/nats/wire/frames.ts";
import { excerpt } from "../assertions.ts";
import { deadline } from "../deadline.ts";
import { writeWhole } from "../whole_write.ts";

const encoder = new TextEncoder();

/** Encodes a text with one byte per character. */
export function bytesOf(text: string): Uint8Array<ArrayBuffer> {
  return latin1Bytes(text as ByteText);
}

/** The transport: a Deno socket, or one of this project's connections with the same interface. */
export interface Pipe {
  /** `null` when the other side has closed. */
  read(into: Uint8Array): Promise<number | null>;
  write(bytes: Uint8Array): Promise<number>;
  close(): void;
}

/** A connection of the network port as a pipe. */
export function pipeOf(connection: Connection): Pipe {
  return {
    read: async (into) => await connection.read(into) || null,
    write: async (bytes) => {
      await connection.write(bytes);
      return bytes.length;
    },
    close: () => connection.close(),
  };
}

export class RawNatsClient {
  /** The server's INFO, as JSON. */
  info: Record<string, unknown> = {};
  /** Whether the server has closed the connection. */
  closed = false;
  /**
   * Whether to answer the server's pings. Turn it off to simulate a dead client, or to send pieces without
   * interleaving.
   */
  repliesToPings = true;
  readonly #connection: Pipe;
  readonly #response = new ServerOutput();
  /** Settles when everything so far is sent, so that nothing is interleaved with the pieces of a text. */
  #sent: Promise<void> = Promise.resolve();
  #changed: (() => void)[] = [];
  readonly #ended: Promise<void>;

  constructor(connection: Pipe) {
    this.#connection = connection;
    this.#ended = this.#read();
  }

  /** Connects and, unless told otherwise, waits for INFO. */
  static async connect(port: number, waitForInfo = true, hostname = "127.0.0.1"): Promise<RawNatsClient> {
    const connection = await Deno.connect({ hostname, port });
    connection.setNoDelay(true);
    const client = new RawNatsClient(connection);
    if (waitForInfo) await client.readInfo();
    return client;
  }

  /** How often the server has pinged. */
  get pings(): number {
    return this.#response.pings;
  }

  /** The unread input since INFO: whole lines and messages, one character per byte, without the server's pings. */
  get received(): string {
    return this.#response.text;
  }

  async readInfo(): Promise<void> {
    await this.until((text) => text !== "");
    this.info = JSON.parse(this.#response.takeLine().slice("INFO ".length));
  }

  /** Sends a text with one byte per character. A closed connection is not an error. */
  send(text: string | Uint8Array): Promise<void> {
    const bytes = typeof text === "string" ? bytesOf(text) : text;
    return this.#sent = this.#sent.then(() => this.#write(bytes));
  }

  async #write(bytes: Uint8Array): Promise<void> {
    try {
      await writeWhole(this.#connection, bytes);
    } catch {
      // The server may have closed the connection. Tests check what it sent before that.
    }
  }

  /** Waits until {@link received} satisfies `fits`. */
  async until(fits: (received: string) => boolean): Promise<string> {
    while (!fits(this.received)) {
      if (this.closed) throw new Error(`closed after ${excerpt(this.received)}`);
      await this.#change();
    }
    return this.received;
  }

  /** Waits until the server closes the connection, and returns everything received. */
  async untilClosed(): Promise<string> {
    while (!this.closed) await this.#change();
    return this.received;
  }

  /**
   * Sends `text` and a PING. Returns the unread input before the PONG, or all of it if the server closes the
   * connection. With `bytewise`, each byte is sent in its own packet.
   */
  async ask(text: string | Uint8Array, bytewise = false): Promise<string> {
    const sent = typeof text === "string" ? text : latin1(text);
    const pongs = 1 + (sent.match(/(^|\n)ping/gi)?.length ?? 0);
    if (bytewise) { for (const byte of sent) await this.send(byte); }
    await this.send(`${bytewise ? "" : sent}PING\r\n`);
    while (!this.closed && this.#response.pongs < pongs) await this.#change();
    return this.#response.takeTo(pongs);
  }

  /** Returns what was {@link received}, and forgets it. */
  take(): string {
    return this.#response.take();
  }

  async close(): Promise<void> {
    try {
      this.#connection.close();
    } catch {
      // Closed already.
    }
    await this.#ended;
  }

  async #read(): Promise<void> {
    const buffer = new Uint8Array(65_536);
    try {
      for (;;) {
        const count = await this.#connection.read(buffer);
        if (count === null) break;
        const pings = this.#response.add(latin1(buffer.subarray(0, count)));
        if (pings > 0 && this.repliesToPings) void this.send("PONG\r\n".repeat(pings));
        this.#wake();
      }
    } catch {
      // A reset counts as closed.
    }
    this.#response.end();
    this.closed = true;
    this.#wake();
  }

  #wake(): void {
    const waiting = this.#changed;
    this.#changed = [];
    for (const wake of waiting) wake();
  }

  #change(): Promise<void> {
    const changed = new Promise<void>((resolve) => this.#changed.push(resolve));
    return deadline(changed, () => new Error(`silence after ${excerpt(this.received)}`));
  }
}

/** Splits a server's output into whole lines and messages. */
class ServerOutput {
  text = "";
  /** Ends of the PONGs in {@link text}. */
  #pongs: number[] = [];
  /** An incomplete line or message. */
  #rest = "";
  pings = 0;

  get pongs(): number {
    return this.#pongs.length;
  }

  /** Appends a chunk and returns the number of pings in it. */
  add(chunk: string): number {
    const before = this.pings;
    const all = this.#rest + chunk;
    let [kept, at] = [0, 0];
    for (let end = endOfFrame(all, 0); end <= all.length; end = endOfFrame(all, at)) {
      if (all.startsWith("PING\r\n", at)) {
        this.text += all.slice(kept, at);
        kept = end;
        this.pings++;
      } else if (all.startsWith("PONG\r\n", at)) this.#pongs.push(this.text.length + end - kept);
      at = end;
    }
    this.text += all.slice(kept, at);
    this.#rest = all.slice(at);
    return this.pings - before;
  }

  /** Marks the end of input. An incomplete frame becomes part of the text. */
  end(): void {
    this.text += this.#rest;
    this.#rest = "";
  }

  take(): string {
    return this.#takeTo(this.text.length);
  }

  takeLine(): string {
    return this.#takeTo(this.text.indexOf("\r\n") + 2);
  }

  /** Takes the text before the PONG with this number and drops the PONG. Takes everything if there is no such PONG. */
  takeTo(pong: number): string {
    const end = this.#pongs[pong - 1];
    return end === undefined ? this.take() : this.#takeTo(end).slice(0, -"PONG\r\n".length);
  }

  #takeTo(end: number): string {
    const taken = this.text.slice(0, end);
    this.text = this.text.slice(end);
    this.#pongs = this.#pongs.filter((each) => each > end).map((each) => each - end);
    return taken;
  }
}

/** Returns the end of the line or message that begins at `at`; beyond the text if it is incomplete. */
function endOfFrame(text: string, at: number): number {
  const lineEnd = text.indexOf("\r\n", at);
  if (lineEnd < 0) return Infinity;
  const hasPayload = text.startsWith("MSG ", at) || text.startsWith("MSG ", at + 1);
  return lineEnd + 2 + (hasPayload ? Number(text.slice(text.lastIndexOf(" ", lineEnd), lineEnd)) + 2 : 0);
}

function latin1(bytes: Uint8Array): string {
  return textOf(bytes, 0, bytes.length);
}

/** Returns a CONNECT with verbose mode off. */
export function quietConnect(more: object = {}): string {
  return `CONNECT ${JSON.stringify({ verbose: false, pedantic: false, ...more })}\r\n`;
}

/** The bytes of a text in UTF-8, one character each. */
export function utf8(text: string): string {
  return latin1(encoder.encode(text));
}
