import assert from "node:assert/strict";
import { entryPointViolations, mapViolations } from "./check_entry_points.ts";

const header = "/**\n * Keeps things.\n * Knows files.\n * Must not know clocks.\n */\n";

Deno.test("entry points: a folder passes if its mod.ts and its files are described", () => {
  const files = new Map([
    ["src/store/mod.ts", header],
    ["src/raft/mod.ts", "/**\n * Replicates a log. This folder does not\n * depend on stores.\n */\n"],
    ["src/store/a.ts", "/** One thing. */\n"],
    ["src/store/a_test.ts", "import x;"],
    ["src/ports/clock.ts", "/**\n * Time.\n */"],
    ["scripts/x.ts", ""],
  ]);
  assert.deepEqual(entryPointViolations(files), []);
});

Deno.test("entry points: each omission is reported with its remedy", () => {
  const files = new Map([
    ["src/store/a.ts", "/** One thing. */"],
    ["src/nats/mod.ts", "/** Nats. */\nexport {};"],
    ["src/nats/b.ts", "import x;"],
  ]);
  const violations = entryPointViolations(files);
  assert.equal(violations.length, 3);
  assert.match(violations[0]!, /^src\/nats\/b\.ts does not say what it is; begin it/);
  assert.match(violations[1]!, /^src\/nats\/mod\.ts does not introduce its folder; say/);
  assert.match(violations[2]!, /^src\/store has no entry point; add a mod\.ts/);
});

Deno.test("a README may name only files that exist", () => {
  const files = new Map([
    ["src/store/file/slice.ts", ""],
    ["cli.ts", ""],
    ["src/README.md", "`slice.ts` and `store/file/slice.ts`, started by `../cli.ts`, not `store/gone.ts` nor `ice.ts`"],
    ["tests/x/README.md", "`gone.txt`"],
    ["docs/README.md", "`your_own.ts`"],
  ]);
  assert.deepEqual(mapViolations(files), [
    "src/README.md names store/gone.ts, which does not exist; correct it",
    "src/README.md names ice.ts, which does not exist; correct it",
    "tests/x/README.md names gone.txt, which does not exist; correct it",
  ]);
});
