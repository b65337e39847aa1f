import assert from "node:assert/strict";
import { checkFileStoreOptions, defaultFileStoreOptions } from "./file_store_options.ts";

Deno.test("each option is accepted at its limit, and refused beyond it", () => {
  const check = (changes: object) => checkFileStoreOptions({ ...defaultFileStoreOptions, directory: "d", ...changes });
  const least = {
    ...{ bufferSize: 0, compactFragmentation: 1, compactInterval: 1, compactMinSize: 0, crcPolynomial: 1 },
    ...{ sliceMaxMessages: 0, sliceMaxBytes: 0, sliceMaxAge: 0, fileDescriptorsLimit: 0, parallelRecovery: 1 },
    readBufferSize: 0,
  };
  check(least);
  check({ crcPolynomial: 2 ** 32 - 1 });
  const beyond = Object.entries(least).map(([name, value]) => ({ [name]: value - 1 }));
  for (const each of [...beyond, { crcPolynomial: 2 ** 32 }, { directory: "" }]) {
    assert.throws(() => check(each), { code: "refused" });
  }
});
