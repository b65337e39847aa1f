/**
 * Encrypts and decrypts the records of a `node:tls` socket in memory. The socket runs on a stream that does no I/O, so
 * the caller reads and writes the connection itself.
 */
import type { Duplex } from "node:stream";
import type tls from "node:tls";

/** The largest plaintext of one record. */
export const RECORD_SIZE = 16_384;

export interface RecordLayer {
  /** Passes the plaintext to the sink before it returns or resolves. The caller may reuse `bytes` afterwards. */
  decrypt(bytes: Uint8Array): void | Promise<void>;
  /** Passes the ciphertext to the sink before it returns or resolves. */
  encrypt(bytes: Uint8Array): void | Promise<void>;
}

export interface RecordSink {
  /** `bytes` is valid only during the call. */
  plaintext(bytes: Uint8Array): void;
  /** The peer has sent close_notify. */
  ended(): void;
  /** The sink owns `bytes`. */
  ciphertext(bytes: Uint8Array): void;
}

/** Resolves when the callbacks that a stream has deferred have run. */
export function afterDeferredWork(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

/** Uses only the public interface of streams, which takes a turn of the event loop for each call. */
export function streamRecords(socket: tls.TLSSocket, encrypted: Duplex): RecordLayer {
  return {
    decrypt: (bytes) => pushCiphertext(encrypted, bytes),
    encrypt: (bytes) => {
      socket.write(bytes.slice());
      return afterDeferredWork();
    },
  };
}

export function pushCiphertext(encrypted: Duplex, bytes: Uint8Array): Promise<void> {
  encrypted.push(bytes.slice());
  return afterDeferredWork();
}

/** The runtime's object under a TLS socket. Its methods are synchronous, and private to the runtime. */
interface Handle {
  onread: () => void;
  readStart(): number;
  useUserBuffer(buffer: Uint8Array): void;
  getBytesRead(): number;
  readBuffer(ciphertext: Uint8Array): void;
  writeBuffer(request: object, plaintext: Uint8Array): number;
  drainEncOut(): Uint8Array;
}

const METHODS = ["readStart", "useUserBuffer", "getBytesRead", "readBuffer", "writeBuffer", "drainEncOut"] as const;
/** A write request without a callback. */
const REQUEST = {};
/** All connections decrypt into this buffer, so an idle connection has none. */
const plaintext = new Uint8Array(4 * RECORD_SIZE);

/**
 * Calls the runtime's TLS session without the streams around it, which halves the CPU time. Returns `undefined` if
 * this runtime has other methods. The handshake must be complete.
 */
export function directRecords(socket: tls.TLSSocket, sink: RecordSink): RecordLayer | undefined {
  const handle = (socket as unknown as { _handle: Handle | null })._handle;
  if (handle === null || !METHODS.every((name) => typeof handle[name] === "function")) return undefined;
  // The object's own `writeBuffer` would also pass the ciphertext to the stream.
  const { writeBuffer } = Object.getPrototypeOf(handle) as Handle;
  // The plaintext that is already decrypted goes to the socket's listener.
  handle.readStart();
  while (socket.read() !== null);
  let delivered = handle.getBytesRead();
  handle.useUserBuffer(plaintext);
  handle.onread = () => {
    const count = Math.min(plaintext.length, handle.getBytesRead() - delivered);
    delivered += count;
    if (count === 0) sink.ended();
    else sink.plaintext(plaintext.subarray(0, count));
  };
  handle.readStart();
  return {
    decrypt: (bytes) => handle.readBuffer(bytes),
    encrypt: (bytes) => {
      // The session keeps the rest of a larger write for later, and the next write would replace it.
      for (let at = 0; at < bytes.length; at += RECORD_SIZE) {
        writeBuffer.call(handle, REQUEST, bytes.subarray(at, at + RECORD_SIZE));
      }
      const ciphertext = handle.drainEncOut();
      if (ciphertext.length > bytes.length) sink.ciphertext(ciphertext);
      else socket.destroy(new Error("the TLS session has ended"));
    },
  };
}
