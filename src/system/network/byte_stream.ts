/** Adapts a connection to a stream of Node, for the WebSocket library. */
import { Duplex } from "node:stream";
import type { Connection } from "../../ports/network.ts";
import { memoryLimit } from "../memory/memory_limit.ts";
import { SocketConnection } from "./socket_listener.ts";

export const READ_MIN = 2 * 1024;
const READ_MAX = 32 * 1024;
/** One read of every stream takes this share of the memory limit. A stream whose reader waits holds up to two. */
const READS_SHARE = 1 / 128;

let openStreams = 0;

/** `limit` is the memory limit in bytes, or 0 if it is unknown. */
export function readSize(limit: number, streams: number): number {
  return Math.max(READ_MIN, Math.min(READ_MAX, Math.floor(READS_SHARE * (limit || Infinity) / streams)));
}

/** `onEnd` is called when the peer stops sending. */
export function byteStream(connection: Connection, onEnd: () => void): Duplex {
  if (connection instanceof SocketConnection && connection.untouched) return connection.socket.once("close", onEnd);
  openStreams++;
  const stream = new Duplex({
    readableHighWaterMark: 1,
    writableHighWaterMark: 4 * READ_MAX,
    read() {
      // The stream keeps its chunks, so each read needs a new buffer.
      const bytes = new Uint8Array(readSize(memoryLimit(), openStreams));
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
      openStreams--;
      void connection.close();
      done(error);
    },
  });
  return stream;
}
