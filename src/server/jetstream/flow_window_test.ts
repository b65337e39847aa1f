import assert from "node:assert/strict";
import { FlowWindow } from "./flow_window.ts";

const MEGABYTE = 1024 * 1024;

Deno.test("a window asks when it is half full, closes when it is full, and opens wider with the answer", () => {
  const window = new FlowWindow();
  assert.ok(!window.sent(MEGABYTE));
  assert.ok(window.sent(1), "half of two megabytes");
  assert.ok(!window.sent(MEGABYTE), "one question at a time");
  assert.ok(window.isFull);
  window.answered();
  assert.ok(!window.isFull);
  assert.ok(!window.sent(MEGABYTE), "one was not spoken of, and two of four are no more than half");
  assert.ok(window.sent(1));
});

Deno.test("a reply always reopens the window, however large the messages were", () => {
  const window = new FlowWindow();
  assert.ok(window.sent(1_100_000));
  assert.ok(!window.sent(60_000_000));
  assert.ok(window.isFull);
  window.answered();
  assert.ok(!window.isFull);
  assert.ok(window.sent(1));
});
