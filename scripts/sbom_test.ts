import assert from "node:assert/strict";
import { sbom } from "./sbom.ts";

const app = { name: "app", version: "1.0.0", license: "MIT", dependencies: { "@a/direct": "1.0.0" } };
const lock = {
  npm: {
    "@a/direct@1.0.0_once@3.1.0": { integrity: "sha512-AQI=", dependencies: ["@types/node", "twice@2.0.0", "once"] },
    "@types/node@1.0.0": { integrity: "sha512-AAA=" },
    "once@3.1.0": { integrity: "sha1-/w==" },
    "twice@1.0.0": { integrity: "sha512-AAA=" },
    "twice@2.0.0": { integrity: "sha512-AAE=", dependencies: ["once"] },
    "of-tests@1.0.0": { integrity: "sha512-AAA=" },
  },
};

Deno.test("the bill of materials has exactly the runtime and the transitive dependencies", () => {
  const list = sbom(app, lock, "2.9.6") as {
    components: { purl: string; hashes?: unknown }[];
    dependencies: { ref: string; dependsOn: string[] }[];
  };
  assert.deepEqual(list.components.map(({ purl, hashes }) => [purl, hashes]), [
    ["pkg:github/denoland/deno@v2.9.6", undefined],
    ["pkg:npm/%40a/direct@1.0.0", [{ alg: "SHA-512", content: "0102" }]],
    ["pkg:npm/once@3.1.0", [{ alg: "SHA-1", content: "ff" }]],
    ["pkg:npm/twice@2.0.0", [{ alg: "SHA-512", content: "0001" }]],
  ]);
  assert.deepEqual(list.dependencies.map(({ ref, dependsOn }) => [ref, ...dependsOn]), [
    ["pkg:npm/app@1.0.0", "pkg:github/denoland/deno@v2.9.6", "pkg:npm/%40a/direct@1.0.0"],
    ["pkg:npm/%40a/direct@1.0.0", "pkg:npm/twice@2.0.0", "pkg:npm/once@3.1.0"],
    ["pkg:npm/once@3.1.0"],
    ["pkg:npm/twice@2.0.0", "pkg:npm/once@3.1.0"],
  ]);
});

Deno.test("a package that the lock does not have is named", () => {
  const missing = { ...app, dependencies: { gone: "1.0.0" } };
  assert.throws(() => sbom(missing, lock, "2.9.6"), { message: "deno.lock has no gone@1.0.0; run: deno check cli.ts" });
});
