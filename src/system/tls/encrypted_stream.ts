/**
 * The stream of encrypted bytes under `node:tls`, with backpressure. TLS reads whatever its stream has, even while the
 * decrypted bytes are not consumed.
 */
import { Duplex } from "node:stream";
import type { Connection } from "../../ports/network.ts";
import { SocketConnection } from "../network/upgradable_listener.ts";

/** One read of encrypted bytes; a TLS record has at most 16 KiB. */
const readSize = 32 * 1024;

export interface EncryptedStream {
  readonly stream: Duplex;
  /** Stops reading from the peer. A read in flight still completes. */
  hold(): void;
  release(): void;
}

/** `onEnd` is called when the peer stops sending. */
export function encryptedStream(connection: Connection, onEnd: () => void): EncryptedStream {
  if (connection instanceof SocketConnection && connection.untouched) return onSocket(connection, onEnd);
  return onConnection(connection, onEnd);
}

/** The part of a socket's handle that pauses it below all streams. The property is private, but as old as Node. */
interface Handle {
  readStop(): void;
  readStart(): void;
}

function onSocket({ socket }: SocketConnection, onEnd: () => void): EncryptedStream {
  socket.once("close", onEnd);
  // TLS later replaces the handle with its own.
  const handle = (socket as unknown as { _handle: Handle | null })._handle;
  const alive = () => !socket.destroyed;
  return {
    stream: socket,
    hold: () => alive() && handle?.readStop(),
    release: () => alive() && handle?.readStart(),
  };
}

function onConnection(connection: Connection, onEnd: () => void): EncryptedStream {
  let held = false;
  let wanted = false;
  const stream = new Duplex({
    readableHighWaterMark: 4 * readSize,
    writableHighWaterMark: 4 * readSize,
    read() {
      wanted = true;
      if (!held) readOnce();
    },
    write(chunk: Uint8Array, _encoding, done) {
      // An error would destroy the stream with its unread input. The reader learns of the failure after that input.
      connection.write(chunk).then(() => done(), () => done());
    },
    destroy(error, done) {
      void connection.close();
      done(error);
    },
  });
  const readOnce = () => {
    wanted = false;
    // The stream keeps its chunks, so each read needs a new buffer.
    const bytes = new Uint8Array(readSize);
    connection.read(bytes).then(
      (count) => {
        stream.push(count === 0 ? null : bytes.subarray(0, count));
        if (count === 0) onEnd();
      },
      (error) => stream.destroy(error),
    );
  };
  return {
    stream,
    hold: () => void (held = true),
    release: () => {
      held = false;
      if (wanted) readOnce();
    },
  };
}
