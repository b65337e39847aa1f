import assert from "node:assert/strict";
import { RecordingLog } from "../../../tests/support/recording_log.ts";
import { MemoryFiles } from "../../../tests/support/virtual/memory_files.ts";
import { ByteReader, ByteWriter, crc32c } from "../wire/mod.ts";
import { encodeHeader } from "./snapshot_format.ts";
import { SnapshotTransfer } from "./snapshot_transfer.ts";

const MARK = { index: 4, term: 1, identity: "i", membership: { index: 0, membership: { members: [] } } };
const STATE = new Uint8Array(30).fill(7);
const IMAGE = Uint8Array.of(...encodeHeader("t", { mark: MARK, state: STATE }, false, crc32c(STATE)), ...STATE);

/** The nodes reply in turn as `script` says: `+` with 25 bytes, `0` with none, `-` not at all, and `g` with "gone". */
function setUp(script: string, image = IMAGE) {
  const [files, log, asked] = [new MemoryFiles(), new RecordingLog(), [] as string[]];
  const ask = (id: string, { offset }: { offset: number }) => {
    const kind = script[asked.push(id) - 1] ?? "-";
    if (kind === "-" || kind === "g") return Promise.resolve(kind === "g" ? "gone" : undefined);
    const body = new ByteWriter();
    body.number(image.length);
    body.bytes(image.subarray(offset, offset + (kind === "+" ? 25 : 0)));
    return Promise.resolve(new ByteReader(body.take()));
  };
  const transfer = new SnapshotTransfer({
    ...{ log, clusterId: "t", stopped: () => false, snapshots: { files, directory: "/s" } },
    client: { ask, others: ["b", "c", "d"] } as never,
  });
  const fetch = async (mark = MARK) => [(await transfer.fetch(mark, "c", async () => {}))?.state, asked.join("")];
  return { files, log, transfer, fetch };
}

Deno.test("a snapshot comes from the announcing node, and from the next one after three silences in a row", async () => {
  assert.deepEqual(await setUp("--+--++").fetch(), [STATE, "ccccccc"]);
  assert.deepEqual(await setUp("+---0++").fetch(), [STATE, "ccccbdd"]);
});

Deno.test("an interrupted transfer is resumed, and a discarded one leaves no file", async () => {
  const { files, log, transfer, fetch } = setUp("+ggg++");
  assert.deepEqual([await fetch(), await fetch()], [[undefined, "ccbd"], [STATE, "ccbdcc"]]);
  assert.deepEqual([log.lines, files.list("/s").length], [["INF snapshot 4: resuming at byte 25"], 1]);
  transfer.discard();
  assert.deepEqual(files.list("/s"), []);
});

Deno.test("a corrupt snapshot, or another one than was announced, is fetched from its start again", async () => {
  const { log, fetch } = setUp("++++++", IMAGE.with(-1, 0));
  assert.deepEqual([await fetch(), await fetch()], [[undefined, "ccc"], [undefined, "cccccc"]]);
  assert.equal(log.count(/^WRN snapshot 4 from node "c" is corrupt: checksum of a snapshot's state/), 2);
  for (const other of [{ index: 5 }, { term: 2 }, { identity: "j" }]) {
    assert.deepEqual(await setUp("+++").fetch({ ...MARK, ...other }), [undefined, "ccc"]);
  }
});
