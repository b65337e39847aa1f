import assert from "node:assert/strict";
import { fixedBuffer } from "../../../protocol/memory_buffers.ts";
import { VirtualClock } from "../../../../tests/support/virtual/virtual_clock.ts";
import type { Connection } from "../../../ports/network.ts";
import { FrameMemory } from "./frame_memory.ts";
import { InputBuffers } from "./input_buffers.ts";
import { InputMeter } from "./input_meter.ts";

const MB = 2 ** 20;

function setUp() {
  const clock = new VirtualClock();
  const limits = {
    loginBuffers: new InputBuffers(MB, undefined),
    frameMemory: new FrameMemory(fixedBuffer(MB), clock, () => {}),
  };
  const open = () => {
    const connection = { receivedBytes: 0 };
    const evictions: string[] = [];
    const evict = (_: string, reason: string) => void evictions.push(reason);
    const meter = new InputMeter({ connection: connection as Connection, accountName: "A", evict }, limits);
    return { meter, connection, evictions };
  };
  const loggedIn = () => {
    const session = open();
    session.meter.endLogin(true);
    session.meter.isReading = true;
    return session;
  };
  return { clock, open, loggedIn };
}

Deno.test("a closed connection releases its frame", async () => {
  const { clock, loggedIn } = setUp();
  const [first, second] = [loggedIn().meter, loggedIn().meter];
  assert.equal(first.reserve(2 * MB), undefined);
  void second.reserve(2 * MB);
  assert.ok(second.isWaiting);
  first.close();
  await clock.advance(0);
  assert.ok(!second.isWaiting);
});

Deno.test("a closed connection releases its input from before the login", () => {
  const { open } = setUp();
  const [kept, closed, last] = [open(), open(), open()];
  for (const { meter } of [kept, closed, last]) {
    meter.beginLogin();
    meter.holdForLogin(0.4 * MB);
    if (meter === closed.meter) meter.close();
  }
  assert.deepEqual(kept.evictions, []);
  last.meter.holdForLogin(0.7 * MB);
  assert.deepEqual(kept.evictions, ["Authentication Timeout"]);
});

Deno.test("reads are progress, and so are bytes that the connection cannot return yet", async () => {
  const { clock, loggedIn } = setUp();
  const [reading, encrypted, silent, waiting] = [loggedIn(), loggedIn(), loggedIn(), loggedIn()];
  for (const { meter } of [reading, encrypted, silent]) meter.reserve(MB / 4);
  void waiting.meter.reserve(3 * MB);
  for (let i = 0; i < 20; i++) {
    reading.meter.received(2_000);
    reading.meter.isReading = true;
    encrypted.connection.receivedBytes += 2_000;
    await clock.advance(500);
  }
  assert.deepEqual([reading.evictions, encrypted.evictions, silent.evictions], [[], [], ["Stale Connection"]]);
});

Deno.test("a frame takes its announced size ahead only while most of the memory is free", () => {
  const { loggedIn } = setUp();
  const [first, second] = [loggedIn().meter, loggedIn().meter];
  assert.deepEqual([first.mayAnticipate(MB / 4), first.mayAnticipate(MB / 2)], [true, false]);
  first.reserve(MB / 4);
  assert.deepEqual([first.mayAnticipate(MB / 4), second.mayAnticipate(MB / 4)], [true, false]);
});
