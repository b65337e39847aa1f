/** A minimal NATS client, connected to its host's server over simulated TCP. */
import type { BusReply, BusSubscription, Handler, SubjectBytes } from "../../../src/ports/message_bus.ts";
import type { Connection, Network } from "../../../src/ports/network.ts";
import type { Millis } from "../../../src/protocol/units.ts";
import { Frame, MessageParser } from "../../../src/nats/wire/message_parser.ts";
import type { VirtualClock } from "../../support/virtual/virtual_clock.ts";
import type { ClientBus } from "../servers/simulated_client.ts";

const encoder = new TextEncoder();
const decoder = new TextDecoder();
const CONNECT = 'CONNECT {"verbose":false,"pedantic":false,"headers":true,"no_responders":true}\r\n';

export class NatsConnection implements ClientBus {
  readonly #name: string;
  readonly #clock: VirtualClock;
  readonly #handlers = new Map<number, Handler>();
  readonly #parser = new MessageParser();
  /** Data that is buffered until the connection is up, or while a write is in flight. */
  #unsent: Uint8Array[] = [encoder.encode(CONNECT)];
  #connection: Connection | undefined;
  #isWriting = false;
  #isClosed = false;
  #lastSid = 0;
  #requests = 0;
  /** To be called at each PONG, in order. */
  readonly #pongs: (() => void)[] = [];

  /** `name` must be unique in the simulation. */
  constructor(
    name: string,
    network: Network,
    server: { readonly host: string; readonly port: number },
    clock: VirtualClock,
  ) {
    this.#name = name;
    this.#clock = clock;
    void this.#connect(network, server);
  }

  subscribe(subject: string, handler: Handler): BusSubscription {
    const sid = ++this.#lastSid;
    this.#handlers.set(sid, handler);
    this.#send(encoder.encode(`SUB ${subject} s${sid}\r\n`));
    return {
      unsubscribe: () => {
        if (this.#handlers.delete(sid)) this.#send(encoder.encode(`UNSUB s${sid}\r\n`));
      },
    };
  }

  publish(subject: SubjectBytes, payload: Uint8Array): boolean {
    return this.publishRequest(subject, new Uint8Array(0), payload);
  }

  /** `headers` are whole lines in ASCII. */
  publishRequest(subject: SubjectBytes, reply: SubjectBytes, payload: Uint8Array, headers = ""): boolean {
    const address = `${decoder.decode(subject)} ${decoder.decode(reply)}`;
    const block = `NATS/1.0\r\n${headers}\r\n`;
    const head = headers === ""
      ? `PUB ${address} ${payload.length}\r\n`
      : `HPUB ${address} ${block.length} ${block.length + payload.length}\r\n${block}`;
    this.#send(encoder.encode(head), payload, encoder.encode("\r\n"));
    return true;
  }

  request(subject: string, payload: Uint8Array, timeout: Millis, headers = ""): Promise<BusReply> {
    return new Promise((resolve) => {
      const inbox = `_INBOX.${this.#name}.${++this.#requests}`;
      const settle = (response: BusReply) => {
        cancel();
        listening.unsubscribe();
        resolve(response);
      };
      const cancel = this.#clock.wakeAt(this.#clock.now() + timeout, () => settle({ kind: "timeout" }));
      const listening = this.subscribe(inbox, ({ buffer, payloadStart, payloadEnd, noResponders }) => {
        if (noResponders) settle({ kind: "no responders" });
        else settle({ kind: "reply", payload: buffer.slice(payloadStart, payloadEnd) });
      });
      this.publishRequest(encoder.encode(subject), encoder.encode(inbox), payload, headers);
    });
  }

  /** Resolves when the PONG arrives. */
  ping(): Promise<void> {
    return new Promise((resolve) => {
      this.#pongs.push(resolve);
      this.#send(encoder.encode("PING\r\n"));
    });
  }

  close(): Promise<void> {
    this.#isClosed = true;
    this.#connection?.close();
    return Promise.resolve();
  }

  async #connect(network: Network, server: { readonly host: string; readonly port: number }): Promise<void> {
    const connection = await network.dial(server, { timeout: 2_000 }).catch(() => undefined);
    // Requests time out, as they do when the server dies later.
    if (connection === undefined) return;
    this.#connection = connection;
    if (this.#isClosed) return void connection.close();
    void this.#write();
    let buffer = new Uint8Array(0);
    const chunk = new Uint8Array(65_536);
    for (let count = await connection.read(chunk); count > 0; count = await connection.read(chunk)) {
      const joined = new Uint8Array(buffer.length + count);
      joined.set(buffer);
      joined.set(chunk.subarray(0, count), buffer.length);
      buffer = joined.slice(this.#take(joined));
    }
  }

  /** Handles the complete frames in `bytes`, and returns the number of bytes consumed. */
  #take(bytes: Uint8Array): number {
    const parser = this.#parser;
    let at = 0;
    for (;;) {
      const frame = parser.next(bytes, at, bytes.length);
      if (frame === Frame.partial) return at;
      if (frame === Frame.malformed) throw new Error(`a server said ${decoder.decode(bytes.subarray(at, at + 100))}`);
      if (frame === Frame.message) this.#handlers.get(parser.sid)?.(parser.message);
      else this.#hear(decoder.decode(bytes.subarray(at, parser.end)));
      at = parser.end;
    }
  }

  #hear(line: string): void {
    if (line.startsWith("PING")) this.#send(encoder.encode("PONG\r\n"));
    else if (line.startsWith("PONG")) this.#pongs.shift()?.();
  }

  #send(...pieces: Uint8Array[]): void {
    this.#unsent.push(...pieces);
    void this.#write();
  }

  async #write(): Promise<void> {
    if (this.#isWriting || this.#connection === undefined) return;
    this.#isWriting = true;
    while (this.#unsent.length > 0 && !this.#isClosed) {
      const pieces = this.#unsent.splice(0);
      const bytes = new Uint8Array(pieces.reduce((sum, { length }) => sum + length, 0));
      pieces.reduce((at, piece) => (bytes.set(piece, at), at + piece.length), 0);
      // The data is lost if the connection has just closed.
      await this.#connection.write(bytes).catch(() => {});
    }
    this.#isWriting = false;
  }
}
