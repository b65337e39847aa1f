import assert from "node:assert/strict";
import { RecordingLog } from "../../tests/support/recording_log.ts";
import { VirtualClock } from "../../tests/support/virtual/virtual_clock.ts";
import { LimitedLog } from "./limited_log.ts";

function fixture() {
  const clock = new VirtualClock();
  const log = new RecordingLog();
  return { clock, log, limited: new LimitedLog(log, clock, "refused requests") };
}

Deno.test("a flood is cut off within a second, and counted", async () => {
  const { clock, log, limited } = fixture();
  for (let i = 0; i < 5_000; i++) limited.error(() => [`first ${i}`, `second ${i}`]);
  assert.equal(log.lines.length, 100);
  assert.deepEqual(log.lines.slice(-2), ["ERR first 49", "ERR second 49"]);
  await clock.advance(1_000);
  assert.deepEqual(log.lines.slice(100), ["ERR 4950 more refused requests within a second"]);
  limited.error(() => "after that");
  assert.equal(log.lines.at(-1), "ERR after that");
  assert.equal(clock.nextAt, undefined);
});

Deno.test("suppressed events are also reported on close", () => {
  const { clock, log, limited } = fixture();
  for (let i = 0; i < 101; i++) limited.error(() => `x ${i}`);
  limited.close();
  limited.close();
  assert.deepEqual(log.lines.slice(100), ["ERR 1 more refused requests within a second"]);
  assert.equal(clock.nextAt, undefined);
});

Deno.test("a repeated event is logged once per second", async () => {
  const { clock, log, limited } = fixture();
  for (let i = 0; i < 50; i++) limited.error(() => ["a", "b"]);
  limited.error(() => "c");
  limited.error(() => ["a", "b"]);
  assert.deepEqual(log.lines, ["ERR a", "ERR b", "ERR c", "ERR a", "ERR b"]);
  await clock.advance(1_000);
  assert.equal(log.lines.at(-1), "ERR 49 more refused requests within a second");
  limited.error(() => ["a", "b"]);
  assert.deepEqual(log.lines.slice(-2), ["ERR a", "ERR b"]);
});

Deno.test("a line with a very long name is truncated", () => {
  const { log, limited } = fixture();
  limited.error(() => `[Client:${"a".repeat(1e6)}]`);
  assert.ok(log.lines[0]!.length < 600 && log.lines[0]!.endsWith("a…"), `${log.lines[0]!.length}`);
});

Deno.test("a lack of space is logged once while it lasts", async () => {
  const { clock, log, limited } = fixture();
  for (let i = 0; i < 20; i++, await clock.advance(60_000)) limited.refusal("no space left", () => `full ${i}`);
  limited.refusal("too large", () => "other");
  await clock.advance(600_000);
  limited.refusal("No space left on device", () => "full again");
  assert.deepEqual(log.lines, ["ERR full 0", "ERR other", "ERR full again"]);
});
