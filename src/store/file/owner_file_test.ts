import assert from "node:assert/strict";
import { MemoryFiles } from "../../../tests/support/virtual/memory_files.ts";
import { readOwnerFile, writeOwnerFile } from "./owner_file.ts";

Deno.test(".ft_owner is absent, written, and replaced whole", () => {
  const files = new MemoryFiles();
  assert.equal(readOwnerFile(files, "/store"), "");
  writeOwnerFile(files, "/store", "a first note that is long");
  assert.equal(readOwnerFile(files, "/store"), "a first note that is long");
  writeOwnerFile(files, "/store", "short");
  assert.equal(readOwnerFile(files, "/store"), "short");
  assert.deepEqual(files.list("/store").map(({ name }) => name), [".ft_owner"]);
});

Deno.test(".ft_owner survives a power loss right after a write, and is replaced atomically", () => {
  const files = new MemoryFiles();
  files.makeDirectory("/store");
  files.syncDirectory("/");
  writeOwnerFile(files, "/store", "first");
  const later = files.afterCrash(() => 0);
  assert.equal(readOwnerFile(later, "/store"), "first");
  writeOwnerFile(later, "/store", "second");
  assert.equal(readOwnerFile(later.afterCrash(() => 0), "/store"), "second");
});

Deno.test("a file of any size is read in bounds", () => {
  const files = new MemoryFiles();
  files.makeDirectory("/store");
  const file = files.open("/store/.ft_owner", { mode: "create" });
  file.writeAt(new Uint8Array(100_000).fill(0x78), 0);
  file.close();
  assert.equal(readOwnerFile(files, "/store").length, 4_096);
});
