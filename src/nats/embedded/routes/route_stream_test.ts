import assert from "node:assert/strict";
import { VirtualClock } from "../../../../tests/support/virtual/virtual_clock.ts";
import type { Connection } from "../../../ports/network.ts";
import { Slabs } from "../output/mod.ts";
import { receivedLine } from "./route_info.ts";
import { RouteStream } from "./route_stream.ts";

const MB = 1024 * 1024;

/** A connection that accepts every write at once. */
function connection(taken: { bytes: number }): Connection {
  return {
    local: { host: "a", port: 1 },
    remote: { host: "b", port: 2 },
    read: () => new Promise(() => {}),
    write: (bytes) => {
      taken.bytes += bytes.length;
      return Promise.resolve();
    },
    close: () => {},
  };
}

/** Its window has two megabytes. */
const host = {
  slabs: new Slabs(),
  clock: new VirtualClock(),
  limits: { maxUnconfirmed: 4 * MB },
  memory: { buffers: { peerOutput: { limit: 16 * MB } } },
};

Deno.test("at most two megabytes are unconfirmed, and a new connection resends them", async () => {
  const [first, second] = [{ bytes: 0 }, { bytes: 0 }];
  const stream = new RouteStream(connection(first), host);
  stream.isResumable = true;
  const megabyte = new Uint8Array(MB);
  const settled = () => new Promise((resolve) => setImmediate(resolve));
  for (let i = 0; i < 3; i++) await stream.write(megabyte);
  const fourth = stream.write(megabyte);
  await settled();
  assert.equal(first.bytes, 3 * MB);
  stream.confirm(MB);
  await fourth;
  assert.equal(first.bytes, 4 * MB);
  const fifth = stream.write(megabyte);
  await settled();
  assert.equal(first.bytes, 4 * MB);
  stream.resume(connection(second), 4 * MB);
  stream.confirm(4 * MB);
  await fifth;
  assert.deepEqual([first.bytes, second.bytes], [4 * MB, MB]);
  await stream.close();
});

Deno.test("the unconfirmed end of a message that exceeds the window blocks nothing", async () => {
  const taken = { bytes: 0 };
  const stream = new RouteStream(connection(taken), host);
  stream.isResumable = true;
  await stream.write(new Uint8Array(3 * MB + 1));
  stream.confirm(3 * MB);
  void stream.write(new Uint8Array(1));
  assert.equal(taken.bytes, 3 * MB + 2);
});

Deno.test("a confirmation passes a full window, but not the handshake", async () => {
  const [taken, into] = [{ bytes: 0 }, new Uint8Array(MB)];
  const stream = new RouteStream({ ...connection(taken), read: () => Promise.resolve(MB) }, host);
  stream.isResumable = true;
  await stream.read(into);
  assert.equal(taken.bytes, 0);
  await stream.write(new Uint8Array(3 * MB));
  void stream.write(new Uint8Array(MB));
  await stream.read(into);
  assert.equal(taken.bytes, 3 * MB + receivedLine(2 * MB).length);
});
