/** Adapts a connection to a stream of Node, for the WebSocket library. */
import { Duplex } from "node:stream";
import type { Connection } from "../../ports/network.ts";
import { SocketConnection } from "./socket_listener.ts";

const READ_SIZE = 32 * 1024;

/** `onEnd` is called when the peer stops sending. */
export function byteStream(connection: Connection, onEnd: () => void): Duplex {
  if (connection instanceof SocketConnection && connection.untouched) return connection.socket.once("close", onEnd);
  const stream = new Duplex({
    readableHighWaterMark: 4 * READ_SIZE,
    writableHighWaterMark: 4 * READ_SIZE,
    read() {
      // The stream keeps its chunks, so each read needs a new buffer.
      const bytes = new Uint8Array(READ_SIZE);
      connection.read(bytes).then(
        (count) => {
          stream.push(count === 0 ? null : bytes.subarray(0, count));
          if (count === 0) onEnd();
        },
        (error) => stream.destroy(error),
      );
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
  return stream;
}
