import assert from "node:assert/strict";
import plugin from "./check_lookups.ts";

function messages(source: string, path = "src/server/a.ts"): string[] {
  return Deno.lint.runPlugin(plugin, path, source).map(({ message }) => message);
}

Deno.test("lookups: indexing an object that has arbitrary string keys is reported", () => {
  for (
    const type of ["Record<string, number>", "Readonly<Record<string, number>>", "Partial<Record<string, number>>"]
  ) {
    assert.deepEqual(messages(`const units: ${type} = { s: 1 }; f(units[text]);`), [
      "units inherits members such as valueOf and is indexed with arbitrary strings; make it a Map",
    ]);
  }
});

Deno.test("lookups: casting the key is reported", () => {
  assert.deepEqual(messages("this.orders[order as Order]();"), [
    "this cast hides that the key may be any string; look it up in a Map",
  ]);
});

Deno.test("lookups: typed keys, maps, arrays and tests pass", () => {
  const source = `const units: Readonly<Record<Unit, number>> = { s: 1 }, first = units[unit], third = list[i + 2];
    const headers: Record<string, string> = { Location: place }, location = headers["Location"];
    const byName = new Map<string, number>([["s", 1]]), one = byName.get(text);`;
  assert.deepEqual(messages(source), []);
  assert.deepEqual(messages("orders[order as Order]();", "src/server/a_test.ts"), []);
});
