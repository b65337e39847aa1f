import assert from "node:assert/strict";
import { NODE_TIMEOUT } from "../../../ports/mqtt.ts";
import { type FrameHandler, type NodeChannel, TICK } from "./node_channel.ts";
import { type Attachment, Uplink } from "./uplink.ts";

/** Returns a node with one connection that has heard no broker for a long time. No broker replies to it. */
function strandedNode(hasUnsentWill = false) {
  const handlers: FrameHandler[] = [];
  const events: string[] = [];
  const channel = {
    listen: (handler: FrameHandler) => String(handlers.push(handler)),
    stopListening: () => events.push("drop"),
    open: (broker: string) => (events.push(`open ${broker}`), { send() {}, heartbeat() {} }),
  };
  const uplink = new Uplink(channel as unknown as NodeChannel, { node: "a", process: "1" });
  const pass = (time: number) => {
    for (let i = 0; i < time / TICK; i++) uplink.tick();
  };
  pass(2 * NODE_TIMEOUT);
  const connection = {
    hasUnsentWill,
    attach: () => hasUnsentWill && events.push("will"),
    brokerChanged: () => events.push("changed"),
    stranded: () => events.push("stranded"),
  };
  uplink.attachments.set(1, connection as unknown as Attachment);
  const beacon = (broker: string, term: number) => handlers[0]?.(new TextEncoder().encode(String(term)), broker);
  return { pass, beacon, taken: () => [...new Set(events.splice(0))] };
}

Deno.test("a new link has two seconds for its first reply, but keeps no connection open for that long", () => {
  const { pass, beacon, taken } = strandedNode();
  beacon("b", 2);
  assert.deepEqual(taken(), ["changed", "open b"]);
  pass(1_500);
  assert.deepEqual(taken(), ["stranded"]);
  pass(500);
  assert.deepEqual(taken(), ["drop", "stranded"]);
});

Deno.test("a late beacon of an earlier broker does not replace a new link", () => {
  const { beacon, taken } = strandedNode();
  beacon("b", 2);
  beacon("c", 1);
  assert.deepEqual(taken(), ["changed", "open b"]);
});

Deno.test("the waits of requests begin again once per term, and not with each link", () => {
  const { pass, beacon, taken } = strandedNode();
  const changes = [2, 2, 1, 2, 3].map((term) => {
    beacon(`broker ${term}`, term);
    pass(2_000);
    return taken().includes("changed");
  });
  assert.deepEqual(changes, [true, false, false, false, true]);
});

Deno.test("a will is sent at once to the broker of a new term, but not to one that may have stopped", () => {
  const { pass, beacon, taken } = strandedNode(true);
  const sent = [2, 2, 1, 3].map((term) => {
    beacon(`broker ${term}`, term);
    pass(2_000);
    return taken().includes("will");
  });
  assert.deepEqual(sent, [true, false, false, true]);
});
