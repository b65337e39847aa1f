import assert from "node:assert/strict";
import { compareVersions, warningOfRuntime } from "./runtime_version.ts";

Deno.test("compareVersions() compares numerically", () => {
  assert.ok(compareVersions("2.4.2", "2.9.0") < 0);
  assert.ok(compareVersions("2.10.0", "2.9.6") > 0);
  assert.ok(compareVersions("3.0.0-rc.1", "2.9.0") > 0);
  assert.equal(compareVersions("2.9.0", "2.9.0"), 0);
});

Deno.test("a runtime of an untested minor release gets a warning", () => {
  for (const version of ["2.9.6", "2.9.7", "2.4.2"]) assert.equal(warningOfRuntime(version), undefined);
  for (const version of ["2.10.0", "2.8.1", "2.40.0"]) {
    assert.match(warningOfRuntime(version) ?? "", /not tested .* Deno 2\.9$/);
  }
});
