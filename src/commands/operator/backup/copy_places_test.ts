import assert from "node:assert/strict";
import { MemoryFiles } from "../../../../tests/support/virtual/memory_files.ts";
import type { CommandIo } from "../../command.ts";
import { targetOf } from "./copy_places.ts";

Deno.test("a finished backup keeps its name after a power loss", () => {
  const files = new MemoryFiles();
  files.makeDirectory("safe");
  files.syncDirectory("");
  for (const path of ["safe/backup", "backup"]) {
    const target = targetOf(path, { files } as unknown as CommandIo);
    target.write(new Uint8Array([1]));
    target.finish();
    assert.ok(files.afterCrash(() => 0).exists(path), path);
  }
});

Deno.test("two concurrent backups do not write to the same file", () => {
  const files = new MemoryFiles();
  const io = { files } as unknown as CommandIo;
  const first = targetOf("backup", io);
  first.write(new Uint8Array([1, 2]));
  assert.throws(() => targetOf("backup", io), { message: "another backup is being written to backup.unfinished" });
  first.finish();
  assert.equal(files.open("backup", { mode: "read" }).size(), 2);
});

Deno.test("a killed backup does not block the next one", () => {
  const files = new MemoryFiles();
  targetOf("backup", { files } as unknown as CommandIo).write(new Uint8Array(100));
  const left = files.afterKill();
  const next = targetOf("backup", { files: left } as unknown as CommandIo);
  next.write(new Uint8Array([1]));
  next.finish();
  assert.deepEqual(left.list("").map(({ name }) => name), ["backup"]);
  assert.equal(left.open("backup", { mode: "read" }).size(), 1);
});
