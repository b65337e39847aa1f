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
