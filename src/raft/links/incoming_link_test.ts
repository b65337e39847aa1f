import assert from "node:assert/strict";
import { scriptedConnection } from "../../../tests/support/virtual/scripted_connection.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import type { Connection } from "../../ports/network.ts";
import { IncomingLink } from "./incoming_link.ts";

const PING = [0, 0, 0, 0];

/** Returns the events until the connection has ended, and the number of replies. Message 9 closes the link. */
async function receive(...reads: number[][]): Promise<[unknown[], number]> {
  const [clock, connection, events] = [new VirtualClock(), scriptedConnection(...reads), [] as unknown[]];
  const close = () => link.close();
  const link: IncomingLink = new IncomingLink({
    ...{ clock, seal: undefined, connection: connection as unknown as Connection },
    message: ([first]) => first === 9 ? close() : events.push(first),
    batchEnded: () => events.push("batch"),
    broken: (fault) => events.push(fault ?? "ended"),
  });
  await clock.advance(100);
  assert.ok(connection.isClosed);
  return [events, connection.written.length];
}

Deno.test("the messages of one read are a batch, and its pings get one reply", async () => {
  const reads = [[1, 0, 0, 0, 5, 1, 0, 0, 0, 6, ...PING], [1, 0], [0, 0, 7]];
  assert.deepEqual(await receive(...reads), [[5, 6, "batch", 7, "batch", "ended"], 1]);
  assert.deepEqual(await receive([...PING, ...PING], [0], [0], [0, 0]), [["ended"], 2]);
});

Deno.test("an oversized frame is a fault, and a closed link delivers no more", async () => {
  assert.match(String((await receive([0, 0, 0, 127]))[0]), /^frame of 2130706436 bytes/);
  assert.deepEqual(await receive([1, 0, 0, 0, 9, 1, 0, 0, 0, 6], [1, 0, 0, 0, 7]), [["batch"], 0]);
});
