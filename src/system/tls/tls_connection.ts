/**
 * A TLS session on any connection. It reads only while its own reader waits, and a write resolves when its ciphertext
 * is written, so it buffers at most one read and one part of a write.
 */
import { Duplex } from "node:stream";
import type tls from "node:tls";
import {
  type Address,
  type Connection,
  GoneBeforeHandshake,
  NetworkFailed,
  type TlsInfo,
} from "../../ports/network.ts";
import { networkFailure } from "../network/network_failures.ts";
import { returnLargePart, takeLargePart } from "./large_parts.ts";
import {
  afterDeferredWork,
  directRecords,
  pushCiphertext,
  RECORD_SIZE,
  type RecordLayer,
  type RecordSink,
  streamRecords,
} from "./record_layer.ts";

/** A larger write is encrypted in parts. */
const WRITE_SIZE = 16 * RECORD_SIZE;
/** The session keeps a buffer of its largest input for as long as it lives. */
const READ_SIZE = 4 * RECORD_SIZE;
const HANDSHAKE_READ_SIZE = 4_096;
const NOTHING = new Uint8Array(0);

export class TlsConnection implements Connection {
  tls: TlsInfo | undefined;
  /** The ciphertext since the handshake, so that a slow sender's progress shows before a record is complete. */
  receivedBytes = 0;
  /** The stream on which the caller starts the handshake. */
  readonly encrypted: Duplex;
  readonly #raw: Connection;
  #socket: tls.TLSSocket | undefined;
  #records: RecordLayer | undefined;
  /** The reader's buffer while records are decrypted, and the bytes that are in it. */
  #into: Uint8Array = NOTHING;
  #filled = 0;
  /** The plaintext that did not fit. */
  readonly #unread: Uint8Array[] = [];
  /** The last write of ciphertext, while it is in flight. Never rejects. */
  #sending: Promise<void> | undefined;
  #writeFailure: NetworkFailed | undefined;
  #isEnded = false;
  #closed: Promise<void> | undefined;

  constructor(raw: Connection) {
    this.#raw = raw;
    this.encrypted = new Duplex({
      read() {},
      write: (ciphertext: Uint8Array, _encoding, done) => {
        this.#send(ciphertext);
        done();
      },
    });
  }

  get local(): Address {
    return this.#raw.local;
  }

  /** A PROXY header can change it during the handshake. */
  get remote(): Address {
    return this.#raw.remote;
  }

  /** Feeds the handshake until `socket` settles. Rejects if either fails. `allowsDirect` is off only in tests. */
  async handshake(socket: Promise<tls.TLSSocket>, allowsDirect = true): Promise<void> {
    let isSettled = false;
    const adopted = socket.then((secured) => this.#adopt(secured)).finally(() => isSettled = true);
    const buffer = new Uint8Array(HANDSHAKE_READ_SIZE);
    // A failure of the session must not wait for the peer's next bytes.
    const failed = new Promise<never>((_resolve, reject) => adopted.catch(reject));
    failed.catch(() => {});
    // The runtime starts the session in a deferred call, which would throw if earlier input made the session fail.
    await new Promise((resolve) => process.nextTick(resolve));
    for (let Failure = GoneBeforeHandshake; !isSettled; Failure = NetworkFailed) {
      const count = await Promise.race([this.#raw.read(buffer).catch(endIfReset), failed]);
      if (count === 0) throw new Failure("ECONNRESET", "TLS handshake error: the peer went away");
      await pushCiphertext(this.encrypted, buffer.subarray(0, count));
    }
    const secured = await adopted;
    const sink: RecordSink = {
      plaintext: (bytes) => this.#take(bytes),
      ended: () => void (this.#isEnded = true),
      ciphertext: (bytes) => this.#send(bytes),
    };
    this.#records = (allowsDirect ? directRecords(secured, sink) : undefined) ?? streamRecords(secured, this.encrypted);
  }

  async read(into: Uint8Array): Promise<number> {
    // The session copies the ciphertext before it decrypts, so the reader's buffer serves for both.
    for (let buffer = into.length > READ_SIZE ? into.subarray(0, READ_SIZE) : into;;) {
      if (this.#unread.length > 0) return this.#takeUnread(into);
      if (this.#closed !== undefined) return 0;
      if (this.#socket?.errored) throw networkFailure("cannot read", this.#socket.errored);
      if (this.#isEnded) return 0;
      const count = await this.#raw.read(buffer);
      if (count === 0 || this.#closed !== undefined) return 0;
      this.receivedBytes += count;
      this.#into = into;
      const decrypting = this.#records?.decrypt(buffer.subarray(0, count));
      if (decrypting !== undefined) await decrypting;
      const filled = this.#filled;
      this.#into = NOTHING;
      this.#filled = 0;
      if (filled > 0) return filled;
      // A small buffer would take many reads for one record.
      if (count === buffer.length && count < RECORD_SIZE) buffer = new Uint8Array(RECORD_SIZE);
    }
  }

  async write(bytes: Uint8Array): Promise<void> {
    this.#checkWritable();
    const isLarge = bytes.length > RECORD_SIZE && takeLargePart();
    const size = isLarge ? WRITE_SIZE : RECORD_SIZE;
    try {
      for (let at = 0; at < bytes.length; at += size) {
        const encrypting = this.#records?.encrypt(bytes.length <= size ? bytes : bytes.subarray(at, at + size));
        if (encrypting !== undefined) await encrypting;
        await this.#sending;
        if (this.#writeFailure !== undefined) throw this.#writeFailure;
        if (this.#socket?.errored || at + size < bytes.length) this.#checkWritable();
      }
    } finally {
      if (isLarge) returnLargePart();
    }
  }

  close(): Promise<void> {
    return this.#closed ??= this.#close();
  }

  /** Sends close_notify or the handshake's alert if the socket takes it at once. Never rejects. */
  async #close(): Promise<void> {
    this.#unread.length = 0;
    this.#socket?.end();
    await afterDeferredWork();
    this.#socket?.destroy();
    this.encrypted.destroy();
    await this.#raw.close();
  }

  #adopt(socket: tls.TLSSocket): tls.TLSSocket {
    this.#socket = socket;
    // A peer may stop sending and still read.
    socket.allowHalfOpen = true;
    socket.on("data", (bytes: Uint8Array) => this.#take(bytes));
    socket.on("end", () => this.#isEnded = true);
    socket.on("error", (cause) => socket.destroy(cause));
    return socket;
  }

  #checkWritable(): void {
    if (this.#closed !== undefined) throw new NetworkFailed("ECLOSED", "cannot write: the connection is closed");
    if (this.#writeFailure !== undefined) throw this.#writeFailure;
    if (this.#socket?.errored) throw networkFailure("cannot write", this.#socket.errored);
  }

  #take(bytes: Uint8Array): void {
    const count = Math.min(bytes.length, this.#into.length - this.#filled);
    this.#into.set(count === bytes.length ? bytes : bytes.subarray(0, count), this.#filled);
    this.#filled += count;
    if (count < bytes.length) this.#unread.push(new Uint8Array(bytes.subarray(count)));
  }

  #takeUnread(into: Uint8Array): number {
    this.#into = into;
    for (const bytes of this.#unread.splice(0)) {
      const count = Math.min(bytes.length, into.length - this.#filled);
      this.#take(bytes.subarray(0, count));
      if (count < bytes.length) this.#unread.push(bytes.subarray(count));
    }
    const filled = this.#filled;
    this.#into = NOTHING;
    this.#filled = 0;
    return filled;
  }

  /** The session also writes by itself, so writes can queue here. A failure must not discard the unread input. */
  #send(ciphertext: Uint8Array): void {
    const raw = this.#raw;
    const written = this.#sending?.then(() => raw.write(ciphertext)) ?? raw.write(ciphertext);
    const done = (cause?: unknown) => {
      if (cause !== undefined) this.#writeFailure ??= networkFailure("cannot write", cause);
      if (this.#sending === sending) this.#sending = undefined;
    };
    const sending = this.#sending = written.then(() => done(), done);
  }
}

function endIfReset(error: unknown): 0 {
  if (error instanceof NetworkFailed && error.code === "ECONNRESET") return 0;
  throw error;
}
