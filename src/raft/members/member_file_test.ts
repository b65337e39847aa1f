import assert from "node:assert/strict";
import { MemoryFiles } from "../../../tests/support/virtual/memory_files.ts";
import { crc32c } from "../wire/mod.ts";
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

Deno.test("a record of another format or with a wrong checksum is refused", () => {
  const [files, encoder, body] = [new MemoryFiles(), new TextEncoder(), '{"format":2}\n'];
  const sum = crc32c(encoder.encode(body));
  for (
    const [stored, error] of [[sum, /has format 2, this server reads 1/], [
      sum + 1,
      /is corrupt or was edited/,
    ]] as const
  ) {
    files.open("/member", { mode: "empty" }).writeAt(encoder.encode(`${body}# crc32c ${stored.toString(16)}\n`), 0);
    assert.throws(() => readMember(files, "/member"), error);
  }
});
