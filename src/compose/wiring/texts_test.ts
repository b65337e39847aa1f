import assert from "node:assert/strict";
import { MemoryFiles } from "../../../tests/support/virtual/memory_files.ts";
import { readTextFile } from "./texts.ts";

Deno.test("keys and credentials are read in the encodings that editors use", () => {
  const text = "-----BEGIN USER NKEY SEED-----\n";
  const [low, high] = [[...text].map((each) => each.charCodeAt(0)), 0];
  const saved = {
    plain: low,
    marked: [0xef, 0xbb, 0xbf, ...low],
    little: [0xff, 0xfe, ...low.flatMap((byte) => [byte, high])],
    big: [0xfe, 0xff, ...low.flatMap((byte) => [high, byte])],
  };
  const files = new MemoryFiles();
  for (const [name, bytes] of Object.entries(saved)) {
    files.open(name, { mode: "create" }).writeAt(Uint8Array.from(bytes), 0);
    assert.equal(readTextFile(files, name, "credentials"), text, name);
  }
});
