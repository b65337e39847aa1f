/** A small NATS client on any connection, for tests in virtual time. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import type { Connection } from "../../../src/ports/network.ts";

export interface WireMessage {
  readonly subject: string;
  readonly reply: string;
  /** The whole block; empty without headers. */
  readonly headers: string;
  readonly payload: string;
}

export class NatsWire {
  readonly messages: WireMessage[] = [];
  /** The text of each `-ERR`. */
  readonly errors: string[] = [];
  #pongs = 0;
  #pings = 0;
  #lastSid = 0;
  #isEnded = false;
  #wake = () => {};

  constructor(readonly connection: Connection, login: object = {}) {
    this.#write(`CONNECT ${JSON.stringify({ verbose: false, headers: true, no_responders: true, ...login })}\r\n`);
    void this.#read();
  }

  async flush(): Promise<void> {
    this.#write("PING\r\n");
    const ping = ++this.#pings;
    await this.#until(() => this.#pongs >= ping);
  }

  subscribe(subject: string): Promise<void> {
    this.#write(`SUB ${subject} ${++this.#lastSid}\r\n`);
    return this.flush();
  }

  publish(subject: string, payload: string | Uint8Array, { reply = "", headers = "" } = {}): Promise<void> {
    const size = Buffer.byteLength(headers);
    this.#write(`HPUB ${subject} ${reply} ${size} ${size + Buffer.byteLength(payload)}\r\n${headers}`, payload, "\r\n");
    return this.flush();
  }

  async next(subject?: string): Promise<WireMessage> {
    const place = () => this.messages.findIndex((each) => subject === undefined || each.subject === subject);
    await this.#until(() => place() >= 0);
    return this.messages.splice(place(), 1)[0]!;
  }

  /** Sends a request to the JetStream API. */
  // deno-lint-ignore no-explicit-any
  async api(subject: string, request?: object): Promise<any> {
    const reply = `_INBOX.${this.connection.local.port}.${this.#lastSid}`;
    await this.subscribe(reply);
    await this.publish(`$JS.API.${subject}`, JSON.stringify(request) ?? "", { reply });
    return JSON.parse((await this.next(reply)).payload);
  }

  async #until(condition: () => boolean): Promise<void> {
    while (!condition()) {
      assert.ok(!this.#isEnded, "the NATS connection has ended");
      await new Promise<void>((resolve) => this.#wake = resolve);
    }
  }

  #write(...parts: (string | Uint8Array)[]): void {
    // The reader notices a closed connection.
    this.connection.write(Buffer.concat(parts.map((part) => Buffer.from(part)))).catch(() => {});
  }

  async #read(): Promise<void> {
    const buffer = new Uint8Array(65_536);
    let bytes: Buffer = Buffer.alloc(0);
    for (let count; (count = await this.connection.read(buffer)) > 0; this.#wake()) {
      bytes = this.#parse(Buffer.concat([bytes, buffer.subarray(0, count)]));
    }
    this.#isEnded = true;
    this.#wake();
  }

  /** Returns the incomplete rest. */
  #parse(bytes: Buffer): Buffer {
    for (let end; (end = bytes.indexOf("\r\n")) >= 0; bytes = bytes.subarray(end + 2)) {
      const [verb = "", subject = "", , ...rest] = bytes.toString("utf8", 0, end).split(" ");
      if (verb === "PING") this.#write("PONG\r\n");
      if (verb === "PONG") this.#pongs++;
      if (verb === "-ERR") this.errors.push(bytes.toString("utf8", "-ERR ".length, end));
      if (!verb.endsWith("MSG")) continue;
      const [start, size] = [end + 2, Number(rest.pop())];
      const body = start + (verb === "HMSG" ? Number(rest.pop()) : 0);
      if ((end = start + size) + 2 > bytes.length) break;
      const [headers, payload] = [bytes.toString("utf8", start, body), bytes.toString("utf8", body, end)];
      this.messages.push({ subject, reply: rest[0] ?? "", headers, payload });
    }
    return bytes;
  }
}
