import assert from "node:assert/strict";
import { closeSync, openSync, renameSync } from "node:fs";
import { diskCalls } from "./disk_calls.ts";
import { SystemDescriptor } from "./system_descriptor.ts";

const LIMIT = 60_000;

Deno.test("the C library writes to the intended file, whatever the runtime's number for it", {
  ignore: Deno.build.os !== "linux",
}, () => {
  const folder = Deno.makeTempDirSync();
  const path = `${folder}/ä file`;
  const descriptor = openSync(path, "w");
  for (const isForeign of [undefined, true]) {
    const known = new SystemDescriptor(path, descriptor, isForeign);
    for (const question of ["write", "sync"] as const) {
      const call = diskCalls()!.ask(known.number, question, LIMIT);
      assert.deepEqual([call.isDone(LIMIT), call.error], [true, 0], question);
    }
    known.close();
  }
  const renamed = new SystemDescriptor(path, descriptor, true);
  renameSync(path, `${folder}/moved`);
  assert.ok(renamed.number < 0, "there is none any more");
  Deno.writeTextFileSync(path, "another");
  assert.ok(new SystemDescriptor(path, descriptor, true).number < 0, "the name is another file's");
  renamed.close();
  closeSync(descriptor);
  Deno.removeSync(folder, { recursive: true });
});
