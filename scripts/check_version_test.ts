import assert from "node:assert/strict";
import { OPERATIONS_VERSION } from "../src/protocol/features.ts";
import { versionViolations } from "./check_version.ts";
import { RELEASES } from "./releases.ts";

function filesWith(version: string, ofPackage = version): Map<string, string> {
  return new Map([
    ["src/config/version.ts", `export const RELEASE = "${version}";`],
    ["deno.json", `{\n "version": "${version}"\n}`],
    ["package.json", `{\n "version": "${ofPackage}"\n}`],
  ]);
}

Deno.test("version: changed sources may not keep a released number", () => {
  assert.match(versionViolations(filesWith("1.5.0"), () => false).join(), /1\.5\.0 is released as a88d6f84/);
  assert.deepEqual(versionViolations(filesWith("1.5.0"), ({ commit }) => commit === "a88d6f84"), []);
  assert.deepEqual(versionViolations(filesWith("99.0.0"), () => false), []);
});

Deno.test("version: the three files must agree", () => {
  assert.match(versionViolations(filesWith("99.0.0", "98.0.0"), () => false).join(), /package.json has 98\.0\.0/);
  assert.equal(versionViolations(new Map(), () => false).length, 1);
});

Deno.test("version: operations versions never decrease from release to release", () => {
  const versions = [...RELEASES.map(({ operationsVersion }) => operationsVersion), OPERATIONS_VERSION];
  assert.deepEqual(versions, versions.toSorted((a, b) => a - b));
});
