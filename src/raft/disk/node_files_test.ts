import assert from "node:assert/strict";
import { MemoryFiles } from "../../../tests/support/virtual/memory_files.ts";
import type { Seal } from "../../ports/seal.ts";
import type { CheckedOptions } from "../raft_options.ts";
import type { Snapshot } from "../snapshots/mod.ts";
import { openNodeFiles } from "./node_files.ts";

/** Seals with the first key, and opens with any. */
function sealWith(...keys: [number, ...number[]]): Seal {
  return {
    seal: (bytes) => Uint8Array.of(keys[0], ...bytes),
    open: (sealed) => keys.some((key) => key === sealed[0]) ? sealed.subarray(1) : assert.fail("another key"),
  };
}

Deno.test("entries under a key that is gone stop the start, unless a snapshot covers them", async () => {
  const files = new MemoryFiles();
  const use = async (seal: Seal, change: (opened: ReturnType<typeof openNodeFiles>) => unknown = () => {}) => {
    const options = { clusterId: "c", logSnapshots: 2, seal } as CheckedOptions;
    const opened = openNodeFiles(files, "/raft", options, { identity: new Uint8Array(16), log: false }, assert.fail);
    await change(opened);
    const { wal, vote } = opened;
    const held = wal.read(wal.baseIndex + 1, wal.lastIndex + 1, Infinity).map(({ index }) => index);
    wal.close();
    vote.close();
    return held;
  };
  const entry = (index: number) => ({ index, term: 1, kind: 1, payload: Uint8Array.of(index) });
  files.makeDirectory("/raft");
  await use(sealWith(1), ({ wal }) => wal.append([entry(1), entry(2)], true));
  await use(sealWith(2, 1), ({ wal }) => wal.append([entry(3)], true));
  await assert.rejects(use(sealWith(2)), /entry 1 cannot be decrypted.*prev_key/);
  const snapshot: Snapshot = {
    mark: { index: 2, term: 1, membership: { index: 0, membership: { members: [] } }, identity: "" },
    state: Uint8Array.of(0),
  };
  assert.deepEqual(await use(sealWith(2, 1), ({ snapshots }) => snapshots.write(snapshot, () => undefined)), [1, 2, 3]);
  assert.deepEqual(await use(sealWith(2)), [3]);
});
