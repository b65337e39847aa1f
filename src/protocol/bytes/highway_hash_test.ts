/** The hashes match those of the library that nats-server uses. */
import assert from "node:assert/strict";
import { HighwayHash } from "./highway_hash.ts";

/**
 * Hashes of the first `size` bytes of 1, 8, 15, … with the key 0, 1, 2, …; computed with github.com/minio/highwayhash.
 */
const KNOWN: readonly [size: number, hash: string][] = [
  [0, "536ec222de567a90"],
  [1, "55bc5f4a85c02f54"],
  [2, "ad764124b412faef"],
  [3, "9178fec427582aa5"],
  [4, "5fc71d5b8779681d"],
  [5, "a87e84666c0f4820"],
  [15, "63bcd193f331ce3b"],
  [16, "72b2ead8e41a6c7e"],
  [17, "e656b6a0293e5ae1"],
  [18, "2fce11cf57b88235"],
  [19, "1dfad3dcc07362a5"],
  [20, "7a81feda3f0d87cb"],
  [31, "b44e5dab371bee6c"],
  [32, "0cac409552f61c57"],
  [33, "475879fc4a96c8fd"],
  [63, "c12f8aa3ce1d773a"],
  [64, "4be55b9336c3a139"],
  [100, "46ce9c77ca05e265"],
  [1000, "fab0ed53a3d8e26d"],
];

Deno.test("inputs of any length have the known hashes, whole or in pieces", () => {
  const hash = new HighwayHash(Uint8Array.from({ length: 32 }, (_, i) => i));
  const found = new Uint8Array(10);
  for (const [size, expected] of [...KNOWN, ...KNOWN.toReversed()]) {
    const bytes = Uint8Array.from({ length: size }, (_, i) => i * 7 + 1);
    for (const cut of [0, Math.floor(size / 3)]) {
      hash.add(bytes.subarray(0, cut));
      hash.add(bytes.subarray(cut));
      hash.write(found, 1);
      const text = [...found.subarray(1, 9)].map((byte) => byte.toString(16).padStart(2, "0")).join("");
      assert.equal(text, expected, String(size));
    }
  }
});
