import assert from "node:assert/strict";
import { filesConformance } from "../../tests/conformance/files.ts";
import { MemoryFiles } from "../../tests/support/virtual/memory_files.ts";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import { VirtualClock } from "../../tests/support/virtual/virtual_clock.ts";
import { systemFiles } from "../system/mod.ts";
import type { Files, OpenFile } from "../ports/files.ts";
import { StallTolerantFiles } from "./stall_tolerant_files.ts";
import { DiskStall } from "./disk_stall.ts";

class Fixture {
  readonly clock = new VirtualClock();
  readonly disk = new MemoryFiles();
  readonly stall = new DiskStall(this.clock);
  readonly told: string[] = [];
  readonly files: StallTolerantFiles;

  constructor(disk: Files | undefined = undefined) {
    this.files = new StallTolerantFiles(disk ?? this.disk, this.clock, this.stall, {
      hangs: (_since, path) => void this.told.push(`${path} hangs`),
      resumed: () => void this.told.push("answers"),
      failed: ({ code, path }) => void this.told.push(`${code} ${path}`),
    });
  }
}

filesConformance("StallTolerantFiles in memory", () => {
  const { files } = new Fixture();
  files.makeDirectory("/folder");
  return { files, folder: "/folder" };
});

filesConformance("StallTolerantFiles on the machine's", () => {
  const folder = Deno.makeTempDirSync();
  const { files } = new Fixture(systemFiles());
  return { files, folder, done: () => Deno.removeSync(folder, { recursive: true }) };
});

const bytes = (text: string) => new TextEncoder().encode(text);

function contents(file: OpenFile): string {
  const into = new Uint8Array(file.size() + 5);
  return new TextDecoder().decode(into.subarray(0, file.readAt(into, 0)));
}

Deno.test("changes during a disk stall are visible at once and performed afterwards", async () => {
  const { files, disk, stall, clock, told } = new Fixture();
  const file = files.open("a", { mode: "create" });
  file.writeAt(bytes("before"), 0);
  disk.hangs = true;
  file.writeAt(bytes("AF"), 0);
  file.syncNow();
  const other = files.open("b.new", { mode: "empty" });
  other.writeAt(bytes("new"), 0);
  files.rename("b.new", "b");
  assert.deepEqual([stall.isOn, contents(file), contents(other)], [true, "AFfore", "new"]);
  assert.deepEqual(disk.tree("").map(({ path }) => path), ["/a"]);
  await clock.advance(1_000);
  assert.equal(stall.isOn, true);
  disk.hangs = false;
  await clock.advance(10);
  assert.deepEqual([stall.isOn, told.at(-1)], [false, "answers"]);
  assert.deepEqual(disk.tree("").map(({ path, size }) => [path, size]), [["/a", 6], ["/b", 3]]);
});

Deno.test("a slow background fsync pauses the part", async () => {
  const { files, disk, stall, clock, told } = new Fixture();
  const file = files.open("a", { mode: "create" });
  file.writeAt(bytes("x"), 0);
  disk.hangs = true;
  let respond = () => {};
  disk.onSync = (done) => respond = done;
  let isSynced = false;
  const synced = file.sync().then(() => isSynced = true);
  await clock.advance(1_990);
  assert.deepEqual([stall.isOn, told], [false, []]);
  await clock.advance(10);
  assert.deepEqual([stall.isOn, told], [true, ["a hangs"]]);
  disk.hangs = false;
  respond();
  await clock.advance(10);
  await synced;
  assert.deepEqual([stall.isOn, isSynced, told.at(-1)], [false, true, "answers"]);
});

Deno.test("a slow fsync that fails is reported, and a closed file is not synced", async () => {
  for (const isClosed of [false, true]) {
    const { files, disk, stall, clock, told } = new Fixture();
    const file = files.open("a", { mode: "create" });
    file.writeAt(bytes("x"), 0);
    disk.onSync = () => {};
    void file.sync();
    if (isClosed) file.close();
    disk.onCall = ({ kind }) => kind === "sync" ? { code: "other" } : undefined;
    await clock.advance(2_000);
    assert.deepEqual([stall.isOn, told], [false, isClosed ? [] : ["other a"]]);
  }
});

Deno.test("a queued change that fails is reported", async () => {
  const { files, disk, clock, told, stall } = new Fixture();
  const file = files.open("a", { mode: "create" });
  disk.hangs = true;
  file.writeAt(bytes("x"), 0);
  file.writeAt(bytes("y"), 1);
  disk.capacity = 1;
  disk.hangs = false;
  await clock.advance(10);
  assert.equal(told.at(-1), "full a");
  assert.equal(stall.isOn, true, "nothing may build on it");
});

Deno.test("users of the files see no difference, whenever the disk stalls", async () => {
  for (let seed = 0; seed < 200; seed++) {
    const random = new SeededRandom(seed);
    const { files, disk, clock } = new Fixture();
    const model = new MemoryFiles();
    const twins = new Map<string, OpenFile[]>();
    const close = (path: string) => {
      for (const each of twins.get(path) ?? []) each.close();
      twins.delete(path);
    };
    /** A file has one user at a time. */
    const open = (path: string, mode: "create" | "empty") => {
      close(path);
      twins.set(path, [files, model].map((each) => each.open(path, { mode })));
    };
    const same = (run: (files: Files) => unknown) => {
      const outcomes = [files, model].map((each) => {
        try {
          return run(each);
        } catch (error) {
          return (error as { code?: string }).code ?? error;
        }
      });
      assert.deepEqual(outcomes[0], outcomes[1], `seed ${seed}`);
    };
    for (let step = 0; step < 60; step++) {
      const [path, to] = [random.pick(["a", "b", "c"]), random.pick(["a", "b", "c"])];
      const [file, twin] = twins.get(path) ?? [];
      const at = random.below(8);
      const text = "x".repeat(random.below(6)) + step;
      const acts: (() => void)[] = [
        () => void (disk.hangs = !disk.hangs),
        () => open(path, "create"),
        () => open(path, "empty"),
        () => [file, twin].forEach((each) => each?.writeAt(bytes(text), at)),
        () => [file, twin].forEach((each) => each?.writeAt(bytes(text), at)),
        () => [file, twin].forEach((each) => each?.truncate(at)),
        () => [file, twin].forEach((each) => each?.syncNow()),
        () => same((each) => each.exists(path)),
        () => same((each) => each.list("")),
        () => {
          close(path);
          same((each) => each.remove(path));
        },
        () => {
          [path, to].forEach(close);
          if (path !== to) same((each) => each.exists(path) && each.rename(path, to));
        },
      ];
      random.pick(acts)();
      if (random.chance(0.2)) await clock.advance(20);
      for (const [file, twin] of twins.values()) assert.equal(contents(file!), contents(twin!), `seed ${seed}`);
    }
    disk.hangs = false;
    await clock.advance(20);
    assert.deepEqual(disk.tree(""), model.tree(""));
    for (const { path } of model.tree("")) same((each) => contents(each.open(path, { mode: "read" })));
  }
});
