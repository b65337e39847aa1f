import assert from "node:assert/strict";
import { MemoryFiles } from "../../../tests/support/virtual/memory_files.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { logSeal } from "../../store/encryption/mod.ts";
import { payloadChecksum } from "../wire/mod.ts";
import { encodeSnapshot } from "../../../tests/support/raft/raft_snapshots.ts";
import { STEP_BYTES } from "./snapshot_format.ts";
import { Snapshots } from "./snapshots.ts";

const state = new Uint8Array([1, 2, 3]);

function markOf(index: number) {
  return { index, term: 1, identity: "", membership: { index: 0, membership: { members: [] } } };
}

Deno.test("an unreadable snapshot does not displace later ones", async () => {
  const files = new MemoryFiles();
  const open = () => new Snapshots(files, "/snapshots", { clusterId: "test", keep: 1 });
  for (const index of [10, 20]) await open().write({ mark: markOf(index), state }, () => ({ index: 10, term: 1 }));
  files.rot("/snapshots/1-20.snapshot", 0);
  const snapshots = open();
  const lines: string[] = [];
  assert.deepEqual(snapshots.sound((line) => lines.push(line)).map(({ mark }) => mark.index), [10]);
  assert.match(lines[0]!, /1-20\.snapshot cannot be read/);
  await snapshots.write({ mark: markOf(15), state }, () => undefined);
  assert.deepEqual(files.list("/snapshots").map(({ name }) => name), ["1-15.snapshot"]);
  // A snapshot with the same name replaces it.
  files.rot("/snapshots/1-15.snapshot", 0);
  assert.equal(snapshots.sound(() => {}).length, 0);
  await snapshots.write({ mark: markOf(15), state }, () => undefined);
  assert.equal(snapshots.sound(() => {}).length, 1);
});

Deno.test("a snapshot left by a killed process is made durable before it is used", async () => {
  const files = new MemoryFiles();
  const open = (on: MemoryFiles) => new Snapshots(on, "/snapshots", { clusterId: "test", keep: 2 });
  await open(files).write({ mark: markOf(10), state }, () => undefined);
  const killed = open(files);
  files.onCall = ({ kind, path }) => kind === "sync" && path === "/snapshots" ? { code: "other" } : undefined;
  await assert.rejects(killed.write({ mark: markOf(20), state }, () => undefined));
  files.onCall = undefined;
  const indexes = (on: MemoryFiles) => open(on).sound(() => {}).map(({ mark }) => mark.index);
  const left = files.afterKill();
  assert.deepEqual(indexes(left), [20, 10]);
  assert.deepEqual(indexes(left.afterCrash(() => 0)), [20, 10]);
});

Deno.test("a large snapshot is written and read in steps, and is sent as it is stored", async () => {
  const snapshots = new Snapshots(new MemoryFiles(), "/snapshots", { clusterId: "test", keep: 1 });
  const large = { mark: markOf(7), state: new Uint8Array(5 * STEP_BYTES).fill(3, 1000) };
  let pauses = 0;
  const pause = () => Promise.resolve(void pauses++);
  await snapshots.write(large, () => undefined, pause);
  assert.equal(pauses, 3 * 4, "checksum, write and verification");
  assert.equal(payloadChecksum(await snapshots.image(7, 1, pause)), payloadChecksum(encodeSnapshot("test", large)));
  assert.equal(pauses, 3 * 4 + 5 + 4, "read and checksum");
});

Deno.test("a large encrypted snapshot is sealed and opened in steps, and is sent in plain text", async () => {
  const seal = logSeal({ key: Uint8Array.of(1), cipher: "", random: new SeededRandom(1) });
  const snapshots = new Snapshots(new MemoryFiles(), "/snapshots", { clusterId: "test", keep: 1, seal });
  const large = { mark: markOf(7), state: new Uint8Array(4 * STEP_BYTES + 5).fill(3, 1000) };
  let pauses = 0;
  const pause = () => Promise.resolve(void pauses++);
  await snapshots.write(large, () => undefined, pause);
  assert.equal(pauses, 4 * 4, "encryption, checksum, write and verification");
  assert.equal(payloadChecksum(await snapshots.image(7, 1, pause)), payloadChecksum(encodeSnapshot("test", large)));
  assert.equal(pauses, 4 * 4 + 5 * 4, "read, checksum, decryption, checksum and copy");
  assert.equal(payloadChecksum(snapshots.read(7, 1).state), payloadChecksum(large.state));
});

Deno.test("a snapshot that reads back differently is discarded, and every file is closed", async () => {
  const files = new MemoryFiles();
  const open = files.open.bind(files);
  let opened = 0;
  files.open = (path, options) => {
    const file = open(path, options);
    const close = file.close.bind(file);
    opened++;
    return Object.assign(file, { close: () => (opened--, close()) });
  };
  const snapshots = new Snapshots(files, "/snapshots", { clusterId: "test", keep: 1 });
  await snapshots.write({ mark: markOf(10), state }, () => undefined);
  files.onSync = (done) => (done(), files.rot("/snapshots/1-20.snapshot.new", 0));
  await assert.rejects(snapshots.write({ mark: markOf(20), state }, () => undefined), /reads back differently/);
  assert.deepEqual(files.list("/snapshots").map(({ name }) => name), ["1-10.snapshot"]);
  await snapshots.image(10, 1);
  assert.deepEqual([snapshots.read(10, 1).state, opened], [state, 0]);
});

Deno.test("a written snapshot survives a power loss, and removes the partial transfers that it covers", async () => {
  const files = new MemoryFiles();
  const open = (on: MemoryFiles) => new Snapshots(on, "/snapshots", { clusterId: "test", keep: 1 });
  const snapshots = open(files);
  for (const index of [10, 11]) files.open(`/snapshots/1-${index}.partial`, { mode: "create" }).close();
  await snapshots.write({ mark: markOf(10), state }, () => undefined);
  assert.deepEqual(files.list("/snapshots").map(({ name }) => name).sort(), ["1-10.snapshot", "1-11.partial"]);
  assert.deepEqual(open(files.afterCrash(() => 0)).read(10, 1).state, state);
});

Deno.test("an encrypted snapshot refuses the start without its key, and does not count as corrupt", async () => {
  const files = new MemoryFiles();
  const open = (key?: number) => {
    const seal = key === undefined
      ? key
      : logSeal({ key: Uint8Array.of(key), cipher: "", random: new SeededRandom(1) });
    return new Snapshots(files, "/snapshots", { clusterId: "test", keep: 1, seal });
  };
  await open(1).write({ mark: markOf(10), state }, () => undefined);
  assert.throws(() => open().sound(() => {}), /is encrypted, and no key is given/);
  assert.throws(() => open(2).sound(() => {}), /cannot be decrypted/);
});
