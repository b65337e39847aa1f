import assert from "node:assert/strict";
import { openFiles } from "../process.ts";
import { raiseFileLimit } from "./file_limit.ts";

Deno.test("the soft limit of open files becomes the hard one", { ignore: Deno.build.os !== "linux" }, () => {
  const hard = Number(/^Max open files\s+\d+\s+(\d+)/m.exec(Deno.readTextFileSync("/proc/self/limits"))![1]);
  assert.equal(raiseFileLimit(), hard);
  assert.equal(openFiles().max, hard);
});
