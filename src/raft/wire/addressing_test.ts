import assert from "node:assert/strict";
import { encodeAddressing, readAddressing } from "./addressing.ts";
import { ByteReader } from "./bytes.ts";

const PROCESSES = { clusterId: "addressing", fromBoot: "a".repeat(16), toBoot: "9".repeat(16) };
const NODES = { from: "a", incarnation: "1", to: "b", expected: "2", identity: "i", founders: "" };

function read(bytes: Uint8Array) {
  return readAddressing(new ByteReader(bytes), bytes, PROCESSES.clusterId);
}

Deno.test("the last sixteen addressings are neither encoded nor decoded again, and older ones are released", () => {
  const use = (to: string) => {
    const bytes = encodeAddressing(PROCESSES, { ...NODES, to });
    return [bytes, read(bytes)];
  };
  const first = use("first");
  const areKept = () => use("first").map((each, i) => each === first[i]);
  for (let i = 0; i < 15; i++) use(`${i}`);
  assert.deepEqual(areKept(), [true, true]);
  use("last");
  assert.deepEqual(areKept(), [false, false]);
});

Deno.test("an addressing that differs from a recent one in any field keeps its own", () => {
  for (const field of ["fromBoot", "toBoot", ...Object.keys(NODES)]) {
    read(encodeAddressing(PROCESSES, NODES));
    const changed = { ...PROCESSES, ...NODES, [field]: "c".repeat(16) };
    const bytes = encodeAddressing(changed, changed);
    assert.deepEqual(read(bytes), { ...changed, bytes });
  }
});
