import assert from "node:assert/strict";
import { readDurations } from "./test_durations.ts";
import { BINARY_FILES, filesOf, INTEROP_FILES, LONG_SIMULATIONS, runtimesOf, type Suite } from "./test_selection.ts";

const [unit, property, added] = ["src/a_test.ts", "src/property_test.ts", "src/added_test.ts"];
const [simulation, scenario] = ["tests/simulation/long_test.ts", "tests/scenarios/long_test.ts"];
const DURATIONS = { [unit]: 0.2, [property]: 1, [simulation]: 60, [scenario]: 20 };
const FILES = [unit, property, added, simulation, scenario, ...INTEROP_FILES, ...BINARY_FILES, ...LONG_SIMULATIONS];
const select = (suite: Suite) => filesOf(suite, FILES, DURATIONS, (file) => file === property);

Deno.test("the default suite has the quick files, and the unit tests without a record", () => {
  assert.deepEqual([select("all"), select("quick")], [[unit, property, added], [unit, property, added]]);
  assert.deepEqual(filesOf("all", ["tests/scenarios/added_test.ts"], DURATIONS, () => false), []);
});

Deno.test("CI runs every file once, except the long simulations", () => {
  assert.deepEqual([...select("all"), ...select("ci"), ...BINARY_FILES, ...LONG_SIMULATIONS].sort(), FILES.toSorted());
  const script = Deno.readTextFileSync(new URL("../.ci/run", import.meta.url));
  for (const step of ["task test\n", "scripts/test.ts ci", ...BINARY_FILES]) assert.ok(script.includes(step), step);
});

Deno.test("the long suite has the slow files, and repeats the quick ones that scale", () => {
  assert.deepEqual(select("long"), FILES.filter((file) => file !== unit && file !== added));
});

Deno.test("the longest runtime starts first, and only short files without processes share one", () => {
  assert.deepEqual(runtimesOf([added, property, unit, scenario, simulation], DURATIONS), [
    [simulation],
    [scenario],
    [unit, added, property],
  ]);
});

Deno.test("every file that is listed or recorded exists", () => {
  for (const file of [...INTEROP_FILES, ...LONG_SIMULATIONS, ...Object.keys(readDurations())]) {
    assert.ok(Deno.statSync(new URL(`../${file}`, import.meta.url)).isFile, file);
  }
});
