import assert from "node:assert/strict";
import { parseCommandLine } from "../with_files.ts";

function parsed(resolver: string) {
  return parseCommandLine(["-c", "x.conf"], { read: () => `resolver ${resolver}`, env: () => undefined });
}

function complaint(resolver: string): string {
  const result = parsed(resolver);
  return result.kind === "exit" ? result.stderr : "";
}

function resolverOf(resolver: string) {
  const result = parsed(resolver);
  assert.ok(result.kind === "run", complaint(resolver));
  return result.options.nats.operators.resolver!;
}

Deno.test("resolver: keys that its type does not use are refused by name", () => {
  assert.match(complaint('{ type: full, dir: "./jwt", ttl: "1h" }'), /FULL does not accept ttl/);
  assert.match(complaint('{ type: cache, dir: "./jwt", interval: "1m" }'), /CACHE does not accept interval/);
  assert.match(complaint('{ type: cache, dir: "./jwt", allow_delete: true }'), /CACHE does not accept allow_delete/);
  assert.match(complaint('{ type: nothing, dir: "./jwt" }'), /unsupported type "nothing"/);
  assert.match(complaint("{ type: cache }"), /dir has no value/);
});

Deno.test("resolver: a cache with its limits, and memory in either form", () => {
  const { type, dir, limit, ttl } = resolverOf('{ type: cache, dir: "./jwt", limit: 100, ttl: "1h" }');
  assert.deepEqual({ type, dir, limit, ttl }, { type: "cache", dir: "./jwt", limit: 100, ttl: 3_600_000 });
  assert.deepEqual([resolverOf("{ type: mem }").type, resolverOf("MEMORY").type], ["memory", "memory"]);
});
