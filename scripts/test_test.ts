import assert from "node:assert/strict";
import { BINARY_FILES, filesOf, LONG_FILES, modulesOf, type Suite } from "./test.ts";

Deno.test("the test files of one folder become one module that is named for it", () => {
  const modules = modulesOf(["src/b/y_test.ts", "src/a_test.ts", "src/b/x_test.ts"], (file) => `file:///${file}`);
  assert.deepEqual([...modules], [
    ["src_test.ts", 'import "file:///src/a_test.ts";\n'],
    ["src.b_test.ts", 'import "file:///src/b/x_test.ts";\nimport "file:///src/b/y_test.ts";\n'],
  ]);
});

Deno.test("the long suite repeats the files that scale, and CI runs every long file but those of the simulations", () => {
  const [unit, property, scenario] = ["src/a_test.ts", "src/property_test.ts", "tests/scenarios/b_test.ts"];
  const select = (suite: Suite) =>
    filesOf(suite, [unit, LONG_FILES[0]!, property, scenario], (file) => file === property);
  assert.deepEqual(select("quick"), [unit, property]);
  assert.deepEqual(select("all"), [unit, property, scenario]);
  assert.deepEqual(select("long"), [...LONG_FILES, property]);
  const expected = LONG_FILES.filter((file) => !file.startsWith("tests/simulation/"));
  assert.deepEqual([...select("ci"), ...BINARY_FILES].sort(), expected.sort());
});

Deno.test("CI runs the files that its suite leaves out", () => {
  const script = Deno.readTextFileSync(new URL("../.ci/run", import.meta.url));
  for (const file of BINARY_FILES) assert.ok(script.includes(file), file);
});

Deno.test("every file of the long suite exists", () => {
  for (const file of LONG_FILES) assert.ok(Deno.statSync(new URL(`../${file}`, import.meta.url)).isFile, file);
});
