import assert from "node:assert/strict";
import { fixedBuffer } from "../../../protocol/memory_buffers.ts";
import { SeededRandom } from "../../../../tests/support/seeded_random.ts";
import { VirtualClock } from "../../../../tests/support/virtual/virtual_clock.ts";
import type { Connection } from "../../../ports/network.ts";
import { uncrowded } from "./backpressure.ts";
import { Outbox } from "./outbox.ts";
import { PeerOutput } from "./peer_output.ts";
import { LARGE_SLAB, Slabs } from "./slabs.ts";

const LIMIT = 4_000_000, LARGEST = 200_000;
const BYTES = new Uint8Array(LARGEST);

/** Its socket takes one write for each call of `read`. */
function peerOf(total: PeerOutput, slabs = new Slabs(), clock = new VirtualClock(), onWrite = (_: Uint8Array) => {}) {
  let written = () => {};
  const write = (bytes: Uint8Array) => {
    onWrite(bytes);
    return new Promise<void>((resolve) => written = resolve);
  };
  const outbox = new Outbox({ write } as Connection, slabs, clock, { writeFailed() {} });
  outbox.countIn(total);
  const send = (size: number) => {
    if (!total.admits(outbox, size)) return false;
    outbox.write(BYTES.subarray(0, size));
    outbox.flush();
    return true;
  };
  return { outbox, send, read: async () => written() };
}

Deno.test("the total covers all pending bytes, stays near the limit, and returns to zero", async () => {
  for (let seed = 1; seed <= 10; seed++) {
    const [random, total] = [new SeededRandom(seed), new PeerOutput(fixedBuffer(LIMIT))];
    const peers = Array.from({ length: seed }, () => peerOf(total));
    for (let step = 0; step < 1_000; step++) {
      const peer = random.pick(peers);
      if (random.chance(0.01)) {
        peer.outbox.close();
        peers[peers.indexOf(peer)] = peerOf(total);
      } else if (random.chance(0.2)) await peer.read();
      else peer.send(random.below(random.pick([100, LARGEST])) + 1);
      assert.ok(total.bytes >= peers.reduce((sum, { outbox }) => sum + outbox.pending, 0), `seed ${seed}`);
      assert.ok(total.bytes <= LIMIT + LARGEST + seed * LARGE_SLAB, `seed ${seed}`);
    }
    for (const { outbox, read } of peers) while (outbox.pending > 0) await read();
    assert.equal(total.bytes, 0, `seed ${seed}`);
  }
});

Deno.test("a stalled connection takes three quarters of the limit, including half-empty buffers", () => {
  const [total, slabs] = [new PeerOutput(fixedBuffer(LIMIT)), new Slabs()];
  const stalled = peerOf(total, slabs);
  for (let i = 0; i < 200; i++) stalled.send(LARGE_SLAB / 2 + 1);
  assert.equal(Math.round(4 * slabs.allocated / LIMIT), 3);
  assert.ok(peerOf(total).send(LARGEST));
});

Deno.test("a connection that keeps up gets small messages when the others have taken all", () => {
  const total = new PeerOutput(fixedBuffer(LIMIT));
  const admitted = Array.from({ length: 30 }, () => peerOf(total).send(LARGEST)).filter(Boolean);
  assert.equal(admitted.length, LIMIT / LARGEST);
  assert.ok(peerOf(total).send(1_000));
});

Deno.test("a publisher waits for a crowded connection until that stops reading", async () => {
  const clock = new VirtualClock();
  await clock.advance(1);
  const { outbox, send, read } = peerOf(new PeerOutput(fixedBuffer(LIMIT)), new Slabs(), clock);
  while (send(LARGEST));
  let isWaiting = true;
  void uncrowded({ outbox, closed: false, stuckWrite: 0, isCrowded: true }, clock, LIMIT).then(() => isWaiting = false);
  for (let second = 0; second < 7; second++) await clock.advance(1_000).then(read);
  assert.ok(isWaiting);
  await clock.advance(4_000);
  assert.ok(!isWaiting);
});

Deno.test("stalled connections that share payloads leave room for another", () => {
  const total = new PeerOutput(fixedBuffer(LIMIT));
  const { outbox } = peerOf(total);
  for (let i = 0; i < 100 && total.admits(outbox, LARGEST); i++) outbox.share(BYTES.with(0, i));
  assert.equal(Math.round(4 * total.bytes / LIMIT), 3);
  outbox.close();
  assert.equal(total.bytes, 0);
});

Deno.test("a line that is written ahead splits no frame, and shared payloads are counted until written", async () => {
  const bytesOf = (text: string) => new TextEncoder().encode(text);
  for (let seed = 1; seed <= 20; seed++) {
    const [random, total] = [new SeededRandom(seed), new PeerOutput(fixedBuffer(LIMIT))];
    const written: Uint8Array[] = [];
    const { outbox, read } = peerOf(total, undefined, undefined, (bytes) => written.push(bytes.slice()));
    const frames: string[] = [];
    let pings = 0;
    for (let step = 0; step < 200; step++) {
      if (random.chance(0.6)) await read();
      else if (random.chance(0.5)) {
        outbox.writeAhead(bytesOf("PING\n"));
        pings++;
      } else {
        const [head, data] = [`${step}`.padEnd(random.pick([5, 2_000])), "x".repeat(random.pick([4_000, 40_000]))];
        frames.push(head + data);
        if (random.chance(0.3)) outbox.write(bytesOf(`${head}${data}\n`));
        else {
          outbox.write(bytesOf(head));
          outbox.share(bytesOf(data));
          outbox.endFrame(bytesOf("\n"));
          assert.equal(total.unshared, outbox.memory);
        }
      }
      outbox.flush();
    }
    while (outbox.pending > 0) await read();
    const lines = written.map((bytes) => new TextDecoder().decode(bytes)).join("").trimEnd().split("\n");
    assert.ok(lines.filter((line) => line !== "PING").join() === frames.join(), `seed ${seed}`);
    assert.deepEqual([lines.length, total.bytes], [frames.length + pings, 0], `seed ${seed}`);
  }
});

Deno.test("connections leave the spared bytes free, up to half of the limit", () => {
  for (const [spared, free] of [[0, 0], [2 * LARGEST, 3 * LARGEST], [10 * LIMIT, LIMIT / 2 + LARGEST]]) {
    const total = new PeerOutput(fixedBuffer(LIMIT));
    for (let i = 0; i < 30; i++) {
      const { outbox } = peerOf(total);
      if (total.admits(outbox, LARGEST, spared)) outbox.share(BYTES.with(0, i));
    }
    assert.equal(LIMIT - total.bytes, free);
  }
});

Deno.test("in a shortage, an outbox holds no buffer that is mostly empty", () => {
  const slabs = new Slabs();
  slabs.payloads.isEnabled = true;
  const { outbox, send } = peerOf(new PeerOutput(fixedBuffer(LIMIT)), slabs);
  for (let i = 0; i < 1_000; i++) {
    send(100);
    assert.ok(outbox.memory <= 2 * outbox.pending + 8_192 && slabs.allocated >= outbox.pending, `message ${i}`);
  }
});
