import assert from "node:assert/strict";
import { MemoryFiles } from "../../../tests/support/virtual/memory_files.ts";
import { type MemberRecord, newMember, readMember, writeMember } from "./member_file.ts";

Deno.test("the member file keeps the field names that released servers read", () => {
  const files = new MemoryFiles();
  const record = { ...newMember("cluster", "a", "1"), isLogDistrusted: true, isStoreUnverified: true };
  writeMember(files, "/member", record);
  const file = files.open("/member", { mode: "read" });
  const bytes = new Uint8Array(file.size());
  file.readAt(bytes, 0);
  assert.match(new TextDecoder().decode(bytes), /"stopped": true,\n {2}"distrusted": true,\n {2}"doubtful": true,/);
  assert.deepEqual(readMember(files, "/member"), record);
});

Deno.test("the record can be replaced on a disk without free bytes or inodes", () => {
  const files = new MemoryFiles();
  const record = { isStoreUnverified: false } as MemberRecord;
  writeMember(files, "/member", record);
  Object.assign(files, { capacity: files.used, fileLimit: files.fileCount });
  for (const isStoreUnverified of [true, false, true]) {
    assert.doesNotThrow(() => writeMember(files, "/member", { ...record, isStoreUnverified }));
  }
});
