/** Checks that the npm package declares the sources' dependencies and has the project's version. */
import assert from "node:assert/strict";
import { RELEASE } from "../src/config/mod.ts";

const root = new URL("../", import.meta.url);
const read = (path: string) => Deno.readTextFileSync(new URL(path, root));
const { version, dependencies, optionalDependencies } = JSON.parse(read("package.json"));

/** Package, version and path of each import from npm, apart from those of tests. */
function importsBelow(folder: string): [name: string, version: string, path: string][] {
  return [...Deno.readDirSync(new URL(folder, root))].flatMap(({ name, isDirectory }) => {
    if (isDirectory) return importsBelow(`${folder}${name}/`);
    if (!name.endsWith(".ts") || name.endsWith("_test.ts")) return [];
    const found = read(folder + name).matchAll(/"npm:(@?[^@"]+)@([\d.]+)(\/[^"]+)?"/g);
    return [...found].map(([, name, version, path = ""]) => [name!, version!, path] as [string, string, string]);
  });
}

const imports = importsBelow("src/");

Deno.test("package.json has the versions of the sources", () => {
  assert.equal(version, RELEASE);
  assert.deepEqual(dependencies, Object.fromEntries(imports.map(([name, version]) => [name, version])));
  const [, named] = /deno@([\d.]+)/.exec(read("README.md"))!;
  assert.equal(optionalDependencies.deno, named);
});

Deno.test("the npm package's command finds all that the sources import", () => {
  const [, list] = /const packages = (\[[^\]]+\])/.exec(read("scripts/npm/nats-streaming-server.cjs"))!;
  const known = [...list!.matchAll(/"([^"]+)"/g)].map(([, path]) => path!);
  assert.deepEqual(known.toSorted(), [...new Set(imports.map(([name, , path]) => name + path))].toSorted());
});
