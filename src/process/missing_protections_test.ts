import assert from "node:assert/strict";
import { parseCommandLine } from "../config/with_files.ts";
import type { Protections } from "../system/mod.ts";
import { missingProtections } from "./missing_protections.ts";

function warningsOf(platform: Protections, ...args: string[]): string[] {
  const parsed = parseCommandLine(args, { read: () => "", env: () => undefined });
  assert.ok(parsed.kind === "run");
  return missingProtections(parsed.options, platform).map((line) => /stalled disk|directories/.exec(line)?.[0] ?? line);
}

Deno.test("a server warns of the missing protections that it would use", () => {
  const none = { timesOutDiskCalls: false, syncsDirectories: false };
  const node = ["-store", "file", "-dir", "data", "-clustered", "-cluster_bootstrap"];
  assert.deepEqual(warningsOf(none), []);
  assert.deepEqual(warningsOf(none, "-js", "-sd", "data"), ["directories"]);
  assert.deepEqual(warningsOf(none, ...node), ["stalled disk", "directories"]);
  assert.deepEqual(warningsOf({ ...none, syncsDirectories: true }, ...node), ["stalled disk"]);
  assert.deepEqual(warningsOf({ timesOutDiskCalls: true, syncsDirectories: true }, ...node), []);
});
