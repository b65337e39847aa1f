import assert from "node:assert/strict";
import { Link } from "./link.ts";
import type { MqttMessage } from "./requests.ts";

type Item = { n: number; message: MqttMessage };

function item(n: number, size: number): Item {
  const [payload, properties] = [new Uint8Array(size).fill(n), Uint8Array.of(n)];
  return { n, message: { subject: "é", payload, properties, qos: 1, retain: false, lifetime: n } };
}

Deno.test("a link carries items of any size in order, and stops at its window", () => {
  const [near, far] = [new Link<Item, Item>(), new Link<Item, Item>()];
  const sent = [0, 10, 3_000_000, 1, 70_000].map((size, n) => item(n, size));
  for (const each of sent) near.send(each);
  const exchange = () => near.frames(65_536, false).flatMap((frame) => far.receive(frame)!);
  assert.deepEqual([exchange(), exchange()], [[], []]);
  for (const confirmation of far.frames(65_536, false)) near.receive(confirmation);
  assert.deepEqual(exchange(), sent);
  assert.equal(near.backlog, 0);
});

Deno.test("a lost frame ends a link at the next heartbeat, and so does a reset", () => {
  const [near, far] = [new Link<Item, Item>(), new Link<Item, Item>()];
  near.send(item(1, 1));
  assert.ok(Link.opens(near.frames(1_000, false)[0]!));
  assert.equal(far.receive(near.frames(1_000, true)[0]!), undefined);
  assert.equal(near.receive(Link.RESET), undefined);
});
