import assert from "node:assert/strict";
import { SeededRandom } from "../../../../tests/support/seeded_random.ts";
import { VirtualClock } from "../../../../tests/support/virtual/virtual_clock.ts";
import type { FurtherReplies } from "../../../ports/message_bus.ts";
import { Nuid } from "../../../protocol/nuid.ts";
import { type ClientDependencies, OriginClient } from "./origin_client.ts";

/** Resets a consumer, whose first reply these follow. Returns the reports of a second server, and of a second link. */
async function reportsFor(replies: readonly object[]): Promise<[number, boolean]> {
  const encoded = (reply: object) => new TextEncoder().encode(JSON.stringify(reply));
  let [servers, further] = [0, undefined as FurtherReplies | undefined];
  const request = (_subject: string, _payload: Uint8Array, _timeout: number, listener: FurtherReplies) => {
    further = listener;
    return Promise.resolve({ kind: "reply", payload: encoded({ name: "c", ts: 1 }) });
  };
  const deps = {
    bus: { request },
    clock: new VirtualClock(),
    nuid: new Nuid(new SeededRandom(1)),
    duplicated: () => servers++,
  };
  const client = new OriginClient(deps as unknown as ClientDependencies, { name: "O" }, { name: "c", metadata: {} });
  await client.reset("subject");
  for (const reply of replies) further?.receive(encoded(reply));
  await Promise.resolve();
  return [servers, client.hasTwoLinks];
}

Deno.test("a further consumer shows a second server, an error nothing, and the same reply twice a second link", async () => {
  const second = { name: "c", ts: 2 };
  assert.deepEqual(await reportsFor([{ name: "c", ts: 1 }, second]), [0, true]);
  assert.deepEqual(await reportsFor([second]), [1, false]);
  assert.deepEqual(await reportsFor([{ error: { code: 404 } }]), [0, false]);
  assert.deepEqual(await reportsFor([second, second, { name: "c", ts: 3 }]), [1, true]);
});
