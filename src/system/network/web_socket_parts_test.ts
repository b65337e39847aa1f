import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { loadWebSocketLibrary } from "./web_socket_library.ts";
import { passOnParts, UNCOUNTED_MESSAGE } from "./web_socket_parts.ts";

const MASK = [1, 2, 3, 4];
const PING = Buffer.from([0x89, 0x83, ...MASK, 0, 0, 0]);

function frame(first: number, payload: Uint8Array): Buffer {
  const head = Buffer.from([first, 0x80 | 127, 0, 0, 0, 0, 0, 0, 0, 0, ...MASK]);
  head.writeUint32BE(payload.length, 6);
  return Buffer.concat([head, payload.map((byte, i) => byte ^ MASK[i % 4]!)]);
}

Deno.test("messages pass in parts, however they are fragmented and cut", async () => {
  const { Receiver } = await loadWebSocketLibrary();
  for (let seed = 1; seed <= 30; seed++) {
    const random = new SeededRandom(seed);
    const payloads: Uint8Array[] = [], frames: Uint8Array[] = [], received: Uint8Array[] = [];
    for (let message = 0; message < 3; message++) {
      for (let i = 0, count = random.between(1, 4), opcode = random.pick([1, 2]); i < count; i++) {
        const size = random.pick([0, 5, 40_001, 150_003]);
        payloads.push(new Uint8Array(size).map((_, at) => 32 + (at + seed) % 89));
        frames.push(frame((i === count - 1 ? 0x80 : 0) | (i === 0 ? opcode : 0), payloads.at(-1)!), PING);
      }
    }
    const receiver = new Receiver({ isServer: true }).on("message", (data) => received.push(Buffer.from(data)));
    for (let input = Buffer.concat(frames), size = 0; input.length > 0; input = input.subarray(size)) {
      size = random.pick([1, 7, 8_191, 30_000]);
      assert.ifError(await new Promise((done) => receiver.write(input.subarray(0, size), done)));
      passOnParts(receiver);
      assert.ok(receiver._bufferedBytes + receiver._messageLength <= UNCOUNTED_MESSAGE, `seed ${seed}`);
    }
    assert.ok(Buffer.concat(received).equals(Buffer.concat(payloads)), `seed ${seed}`);
  }
});
