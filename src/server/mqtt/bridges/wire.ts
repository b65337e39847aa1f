/** The packets of one connection to a remote broker: framing, batched writes, and the keep-alive. */
import type { Clock } from "../../../ports/clock.ts";
import { type Connection, NetworkFailed } from "../../../ports/network.ts";
import { joined } from "../../../protocol/bytes/bytes.ts";
import {
  BadPacket,
  decodeServerPacket,
  packetLength,
  PacketType,
  PINGREQ,
  type ServerPacket,
} from "../../../protocol/mqtt/mod.ts";
import type { Awaitable, Millis } from "../../../protocol/units.ts";

const BUFFER_BYTES = 16 * 1024;
/** While a reply is due, this much silence is followed by a ping. */
const PATIENCE: Millis = 10_000;
const PING_TIMEOUT: Millis = 20_000;
/** A ping waits behind the largest unacknowledged packet. The slowest line that is expected carries one byte in this time. */
const BYTE_TIME: Millis = 1;
/** No packet is read while this much output waits, so a remote that sends without reading cannot fill the memory. */
const UNSENT_MAX = 8 * 1024 * 1024;

export interface WireOwner {
  /** The packet's byte arrays are valid during the call only. Reading waits for a returned promise. Throws BadPacket. */
  received(packet: ServerPacket): Awaitable<void>;
  /** A PUBLISH of this size is above the limit, and is not decoded. */
  oversized(size: number): void;
  /** The size of the oldest packet that awaits a reply; 0 without one. */
  readonly awaitedBytes: number;
}

/** Why a connection has ended, if not by its owner. */
export interface WireEnd {
  readonly cause: string;
  /** Whether the remote has ended it, rather than the line or this server. */
  readonly isByRemote: boolean;
}

export class Wire {
  /** 0: no pings on an idle line. */
  keepAlive: Millis = 0;
  readonly #connection: Connection;
  readonly #clock: Clock;
  readonly #version: 4 | 5;
  readonly #maxPacketSize: number;
  readonly #ended = Promise.withResolvers<WireEnd>();
  #unsent: Uint8Array[] = [];
  #unsentBytes = 0;
  #writing: Promise<void> | undefined;
  #heardAt: Millis;
  #sentAt: Millis;
  #pingedAt: Millis | undefined;
  #isPaused = false;
  #isClosed = false;

  constructor(connection: Connection, clock: Clock, version: 4 | 5, maxPacketSize: number) {
    this.#connection = connection;
    this.#clock = clock;
    this.#version = version;
    this.#maxPacketSize = maxPacketSize;
    this.#heardAt = this.#sentAt = clock.now();
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Resolves when the connection has ended. Rejects only for a bug. */
  run(owner: WireOwner): Promise<WireEnd> {
    this.#read(owner).catch((error) => this.#failed(error));
    return this.#ended.promise;
  }

  send(packet: Uint8Array): void {
    if (this.#isClosed) return;
    this.#unsent.push(packet);
    this.#unsentBytes += packet.length;
    this.#sentAt = this.#clock.now();
    this.#writing ??= this.#write().catch((error) => this.#writeFailed(error));
  }

  close(cause: string, isByRemote = false): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#unsent = [];
    void this.#connection.close();
    this.#ended.resolve({ cause, isByRemote });
  }

  /** Called about once a second. Only input shows that the line works. */
  maintain({ awaitedBytes }: WireOwner): void {
    const now = this.#clock.now();
    if (this.#isPaused) this.#heard();
    const interval = this.keepAlive || Infinity;
    if (this.#pingedAt !== undefined) {
      const timeout = Math.min(PING_TIMEOUT, interval) + awaitedBytes * BYTE_TIME;
      const silence = Math.round((now - this.#heardAt) / 1_000);
      if (now - this.#pingedAt > timeout) return this.close(`the line has been silent for ${silence} s`);
    }
    const isSuspect = now - this.#heardAt >= Math.min(interval, awaitedBytes > 0 ? PATIENCE : Infinity);
    // The remote counts from the last packet that it got, and this check may be a second late.
    if ((isSuspect && this.#pingedAt === undefined) || now - this.#sentAt >= interval - 1_000) {
      this.#pingedAt ??= now;
      this.send(PINGREQ);
    }
  }

  #heard(): void {
    this.#heardAt = this.#clock.now();
    this.#pingedAt = undefined;
  }

  #failed(error: unknown): void {
    if (error instanceof NetworkFailed) return this.close(error.message, /ECONNRESET|EPIPE/.test(error.code));
    if (error instanceof BadPacket) return this.close(`the remote has sent an invalid packet: ${error.message}`);
    this.#ended.reject(error);
    this.close("");
  }

  /** The remote may have said why it closes the connection, so the reader reports the end. */
  #writeFailed(error: unknown): void {
    if (!(error instanceof NetworkFailed)) this.#failed(error);
    this.#unsent = [];
    this.#unsentBytes = 0;
    this.#writing = undefined;
  }

  async #write(): Promise<void> {
    await new Promise<void>((resolve) => this.#clock.soon(resolve));
    while (this.#unsent.length > 0) {
      const bytes = joined(this.#unsent.splice(0));
      await this.#connection.write(bytes);
      this.#unsentBytes -= bytes.length;
    }
    this.#writing = undefined;
  }

  async #read(owner: WireOwner): Promise<void> {
    let buffer = new Uint8Array(BUFFER_BYTES);
    let filled = 0, ignored = 0;
    while (!this.#isClosed) {
      if (this.#unsentBytes > UNSENT_MAX) await this.#writing;
      const count = await this.#connection.read(buffer.subarray(filled));
      if (count === 0) return this.close("the remote has closed the connection", true);
      this.#heard();
      filled += count;
      let at = 0, length = 0;
      while (!this.#isClosed) {
        const passed = Math.min(ignored, filled - at);
        [at, ignored] = [at + passed, ignored - passed];
        length = packetLength(buffer, at, filled);
        if (length > this.#maxPacketSize) {
          if ((buffer[at] ?? 0) >> 4 !== PacketType.publish) throw new BadPacket(0, `it has ${length} bytes`);
          owner.oversized(ignored = length);
          continue;
        }
        if (length === 0 || at + length > filled) break;
        const ready = owner.received(decodeServerPacket(buffer.subarray(at, at += length), this.#version));
        if (ready !== undefined) await this.#pauseUntil(ready);
      }
      const rest = buffer.subarray(at, filled);
      const size = Math.max(BUFFER_BYTES, length);
      if (this.#isClosed) return;
      if (size !== buffer.length) buffer = new Uint8Array(size);
      if (at > 0 || rest.buffer !== buffer.buffer) buffer.set(rest);
      filled = rest.length;
    }
  }

  async #pauseUntil(ready: Promise<void>): Promise<void> {
    this.#isPaused = true;
    await Promise.race([ready, this.#ended.promise]);
    this.#isPaused = false;
  }
}
