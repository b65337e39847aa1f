import assert from "node:assert/strict";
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
function peerOf(total: PeerOutput, slabs = new Slabs(), clock = new VirtualClock()) {
  let written = () => {};
  const write = (_: Uint8Array) => new Promise<void>((resolve) => written = resolve);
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
    const [random, total] = [new SeededRandom(seed), new PeerOutput(() => LIMIT)];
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
  const [total, slabs] = [new PeerOutput(() => LIMIT), new Slabs()];
  const stalled = peerOf(total, slabs);
  for (let i = 0; i < 200; i++) stalled.send(LARGE_SLAB / 2 + 1);
  assert.equal(Math.round(4 * slabs.allocated / LIMIT), 3);
  assert.ok(peerOf(total).send(LARGEST));
});

Deno.test("a connection that keeps up gets small messages when the others have taken all", () => {
  const total = new PeerOutput(() => LIMIT);
  const admitted = Array.from({ length: 30 }, () => peerOf(total).send(LARGEST)).filter(Boolean);
  assert.equal(admitted.length, LIMIT / LARGEST);
  assert.ok(peerOf(total).send(1_000));
});

Deno.test("a publisher waits for a crowded connection until that stops reading", async () => {
  const clock = new VirtualClock();
  await clock.advance(1);
  const { outbox, send, read } = peerOf(new PeerOutput(() => LIMIT), new Slabs(), clock);
  while (send(LARGEST));
  let isWaiting = true;
  void uncrowded({ outbox, closed: false, stuckWrite: 0, isCrowded: true }, clock, LIMIT).then(() => isWaiting = false);
  for (let second = 0; second < 7; second++) await clock.advance(1_000).then(read);
  assert.ok(isWaiting);
  await clock.advance(4_000);
  assert.ok(!isWaiting);
});
