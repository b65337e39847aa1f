/** Corrupt files of a Go node are reported with file and position, or skipped; wrong keys are refused. */
import assert from "node:assert/strict";
import { goClusterInMemory } from "../../../tests/support/store/go_cluster_fixtures.ts";
import { readFile, writeFile } from "../../../tests/support/store/store_fixtures.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { goLogOpener } from "../../store/mod.ts";
import { crc64 } from "./crc64.ts";
import { GoFileCorrupt, readNodePast, SealedWithAnotherKey } from "./mod.ts";

const PATH = "/data/a/log/test-cluster";
const LOG = `${PATH}/raft.log`;

Deno.test("the checksum of snapshots is CRC-64/XZ", () => {
  const sum = crc64(new TextEncoder().encode("123456789"));
  assert.equal(sum.reduce((text, byte) => text + byte.toString(16).padStart(2, "0"), ""), "995dc9bbdf1939fa");
});

Deno.test("one corrupt meta page is tolerated, two are not", () => {
  const files = goClusterInMemory("single");
  const whole = readNodePast(files, PATH);
  files.rot(LOG, 64);
  const { last, corruptions } = readNodePast(files, PATH);
  // The last transaction may have been the other page's.
  assert.ok(last.index >= whole.last.index - 1, `the log ends at ${last.index}`);
  assert.match(corruptions.join(), /raft\.log: one of its two meta pages is corrupt, the other one is used/);
  files.rot(LOG, 4096 + 64);
  assert.throws(
    () => readNodePast(files, PATH),
    /raft\.log cannot be read at offset 0: it has no valid meta page\. Move/,
  );
});

Deno.test("a truncated log is refused with file and position", () => {
  const files = goClusterInMemory("single");
  writeFile(files, LOG, readFile(files, LOG).subarray(0, 40_960));
  assert.throws(
    () => readNodePast(files, PATH),
    /raft\.log cannot be read at offset \d+: page \d+ is not in the file\. Move/,
  );
});

Deno.test("whatever is in the file, reading ends with a state or with GoFileCorrupt", () => {
  const random = new SeededRandom(7);
  const whole = readFile(goClusterInMemory("single"), LOG);
  const files = goClusterInMemory("single");
  let refused = 0;
  for (let round = 0; round < 300; round++) {
    const bytes = whole.slice();
    for (let i = 0; i < 4; i++) bytes[8192 + random.below(bytes.length - 8192)] = random.below(256);
    writeFile(files, LOG, bytes);
    try {
      readNodePast(files, PATH);
    } catch (error) {
      if (!(error instanceof GoFileCorrupt || error instanceof SealedWithAnotherKey)) throw error;
      refused++;
    }
  }
  assert.ok(refused > 0, "some of it was noticed");
});

Deno.test({
  name: "a corrupt snapshot: the one before it is used where the log goes that far back, else the node is refused",
  fn() {
    const files = goClusterInMemory("snapshots");
    const indexOf = (name: string) => Number(name.split("-")[1]);
    const names = files.list(`${PATH}/snapshots`).map(({ name }) => name).sort((a, b) => indexOf(a) - indexOf(b));
    const [older, newer] = names.map((name) => `${PATH}/snapshots/${name}/state.bin`);
    files.rot(newer!, 100);
    assert.throws(
      () => readNodePast(files, PATH),
      /state\.bin cannot be read at offset 0: its checksum does not fit\. Move this node's store directory/,
    );
    files.removeTree(newer!.slice(0, -"/state.bin".length));
    files.rot(older!, 100);
    assert.throws(() => readNodePast(files, PATH), GoFileCorrupt);
  },
});

Deno.test({
  name: "an encrypted log needs its key",
  fn() {
    const files = goClusterInMemory("encrypted");
    assert.throws(() => readNodePast(files, PATH), /raft\.log is encrypted: give -encrypt and the key/);
    const open = goLogOpener(new TextEncoder().encode("another"));
    assert.throws(() => readNodePast(files, PATH, { open }), /raft\.log is encrypted with another key/);
  },
});
