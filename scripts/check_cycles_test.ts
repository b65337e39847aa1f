import assert from "node:assert/strict";
import { cycleViolations } from "./check_cycles.ts";

function violations(files: Record<string, string>): string[] {
  return cycleViolations(new Map(Object.entries(files)));
}

Deno.test("a cycle across folders is reported, even through mod.ts and with only types", () => {
  const found = violations({
    "src/a/mod.ts": 'export { x } from "./x.ts";\n',
    "src/a/x.ts": 'import {\n  type Y,\n  y,\n} from "../b/mod.ts";\n',
    "src/b/mod.ts": 'export type { Y } from "./y.ts";\n',
    "src/b/y.ts": 'import type { X } from "../a/mod.ts";\n',
    "src/c.ts": 'import { x } from "./a/mod.ts";\n',
  });
  assert.equal(found.length, 1);
  assert.match(found[0]!, /^src\/a\/mod\.ts, src\/a\/x\.ts, src\/b\/mod\.ts, src\/b\/y\.ts import each other; /);
});

Deno.test("a type-only cycle inside a folder, an import by a test and a diamond are accepted", () => {
  assert.deepEqual(
    violations({
      "src/a/x.ts": 'import type { Y } from "./y.ts";\nimport { z } from "../z.ts";\n',
      "src/a/y.ts": 'import { x } from "./x.ts";\nimport { z } from "../z.ts";\n',
      "src/z.ts": "export const z = 1;\n",
      "src/z_test.ts": 'import { x } from "./a/x.ts";\n',
    }),
    [],
  );
});

Deno.test("inside a folder, only an import that survives compilation closes a cycle", () => {
  const closesCycle = (statement: string) =>
    violations({ "src/a/x.ts": `${statement}\n`, "src/a/y.ts": 'import { x } from "./x.ts";\n' }).length > 0;
  for (const clause of ["{ y }", "{ type Y, y }", "{\n  y,\n  type Y,\n}", "* as y", "{ typed }", "y, { type Y }"]) {
    assert.ok(closesCycle(`import ${clause} from "./y.ts";`), clause);
  }
  assert.ok(closesCycle('import "./y.ts";'));
  assert.ok(closesCycle('export * from "./y.ts";'));
  for (const clause of ["type { Y }", "{ type Y }", "{\n  type Y,\n  type Z as W,\n}"]) {
    assert.ok(!closesCycle(`import ${clause} from "./y.ts";`), clause);
  }
  assert.ok(!closesCycle('export const name = "./y.ts";'));
});
