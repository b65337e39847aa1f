import assert from "node:assert/strict";
import { FlowWindow } from "./flow_window.ts";

const MEGABYTE = 1024 * 1024;

Deno.test("a window sends a request when half full, stalls when full, and grows with the reply", () => {
  const window = new FlowWindow();
  assert.ok(!window.sent(MEGABYTE));
  assert.ok(window.sent(1), "half of two megabytes");
  assert.ok(!window.sent(MEGABYTE), "one question at a time");
  assert.ok(window.isFull);
  window.replied();
  assert.ok(!window.isFull);
  assert.ok(!window.sent(MEGABYTE), "one was not spoken of, and two of four are no more than half");
  assert.ok(window.sent(1));
});

Deno.test("a reply always reopens the window, however large the messages were", () => {
  const window = new FlowWindow();
  assert.ok(window.sent(1_100_000));
  assert.ok(!window.sent(60_000_000));
  assert.ok(window.isFull);
  window.replied();
  assert.ok(!window.isFull);
  assert.ok(window.sent(1));
});
