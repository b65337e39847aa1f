import assert from "node:assert/strict";
import { MemoryFiles } from "../../../tests/support/virtual/memory_files.ts";
import { newMember, readMember, writeMember } from "./member_file.ts";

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
