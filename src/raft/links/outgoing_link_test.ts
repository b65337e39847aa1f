/** The sending end of a link whose receiver has stopped reading. */
import assert from "node:assert/strict";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import type { Connection } from "../../ports/network.ts";
import { OutgoingLink } from "./outgoing_link.ts";

Deno.test("a silent peer is detected regardless of the backlog", async () => {
  const clock = new VirtualClock();
  const forever = new Promise<never>(() => {});
  const connection = { read: () => forever, write: () => forever, close: () => Promise.resolve() };
  const link = new OutgoingLink({
    connection: connection as unknown as Connection,
    clock,
    seal: undefined,
    broken() {},
  });
  const message = new Uint8Array(1024 * 1024);
  while (link.send([message])) link.push();
  link.ask();
  await clock.advance(300);
  assert.equal(link.silence, 300);
  link.close();
});

/** A link whose reads and writes end when the test says so. */
function heldLink() {
  const [clock, events] = [new VirtualClock(), [] as (string | number)[]];
  const calls = { read: Promise.withResolvers<number>(), write: Promise.withResolvers<void>() };
  const connection = {
    read: () => (calls.read = Promise.withResolvers()).promise,
    write: (bytes: Uint8Array) => (events.push(bytes.length), (calls.write = Promise.withResolvers()).promise),
    close: () => events.push("closed"),
  } as unknown as Connection;
  const link = new OutgoingLink({ connection, clock, seal: undefined, broken: () => events.push("broken") });
  return { clock, events, calls, link };
}

Deno.test("messages share the next write, and a ping is not repeated before its reply", async () => {
  const { clock, events, calls, link } = heldLink();
  link.push();
  for (const size of [1, 2, 3]) {
    link.send([new Uint8Array(size)]);
    link.push();
  }
  link.ask();
  await clock.advance(5);
  link.ask();
  calls.write.resolve();
  await clock.advance(5);
  assert.deepEqual([events, link.silence], [[5, 17], 10]);
  calls.read.resolve(1);
  await clock.settle();
  assert.equal(link.silence, 0);
});

Deno.test("the backlog of a link is limited, but a single message is not", () => {
  const accepted = (...sizes: number[]) => {
    const { link } = heldLink();
    return sizes.map((size) => link.send([new Uint8Array(size)]));
  };
  assert.deepEqual(accepted(2 ** 23 + 1, 1), [true, false]);
  assert.deepEqual(accepted(1, 2 ** 23 - 4, 2 ** 23 - 5), [true, false, true]);
});

Deno.test("a link breaks once, and not after it was closed", async () => {
  for (const cause of ["write", "read", "end", "close"] as const) {
    const { clock, events, calls, link } = heldLink();
    link.ask();
    if (cause === "close") link.close();
    else if (cause === "end") calls.read.resolve(0);
    else calls[cause].reject(new Error("reset"));
    await clock.settle();
    const expected = cause === "close" ? [4, "closed"] : [4, "closed", "broken"];
    assert.deepEqual(events, expected);
    calls.read.resolve(0);
    link.close();
    await clock.settle();
    assert.deepEqual([events, link.send([])], [expected, false]);
  }
});
