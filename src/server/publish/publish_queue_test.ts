/** The publish queue: new channels do not delay existing ones, and each channel's messages stay in order. */
import assert from "node:assert/strict";
import { PubMsg } from "../../protocol/messages/client_messages.ts";
import { PubMsgOffsets } from "../../protocol/messages/publish_request.ts";
import type { PublishBatch } from "./publish_batch.ts";
import { PublishQueue } from "./publish_queue.ts";

const client = new TextEncoder().encode("me");

function add(queue: PublishQueue, channel: string, isNew: boolean): PublishBatch {
  const request = PubMsg.encode({ clientId: "me", guid: "g", subject: channel, data: new Uint8Array(10) });
  const offsets = new PubMsgOffsets();
  assert.ok(offsets.decode(request, 0, request.length));
  const batch = queue.batchFor(channel, isNew);
  batch.add(channel, request, offsets, 0, 0, client);
  return batch;
}

function takeAll(queue: PublishQueue): (readonly string[])[] {
  const taken: string[][] = [];
  for (let batch = queue.take(); batch !== undefined; batch = queue.take()) {
    taken.push([...batch.channels]);
    queue.release(batch);
  }
  return taken;
}

Deno.test("many new channels are split into several batches, which alternate with those for existing channels", () => {
  const queue = new PublishQueue(1024);
  for (let i = 0; i < 150; i++) add(queue, `new.${i}`, true);
  add(queue, "old", false);
  const [first, second, ...rest] = takeAll(queue);
  assert.deepEqual([first!.length, second, rest.map(({ length }) => length)], [64, ["old"], [64, 22]]);
  assert.deepEqual([queue.size, queue.take()], [0, undefined]);
});

Deno.test("messages for a newly created channel do not overtake queued ones", () => {
  const queue = new PublishQueue(1024);
  for (let i = 0; i < 64; i++) add(queue, `new.${i}`, true);
  const early = queue.take()!;
  assert.ok(early.holds("new.0"));
  const waiting = add(queue, "new.0", true);
  assert.equal(add(queue, "new.0", false), waiting);
  assert.notEqual(add(queue, "new.1", false), waiting);
  takeAll(queue);
  assert.equal(add(queue, "new.0", false), add(queue, "new.1", false));
});

Deno.test("the queue knows the clients and channels of its messages", () => {
  const queue = new PublishQueue(1024);
  add(queue, "foo", true);
  add(queue, "bar", false);
  for (const channel of ["foo", "bar"]) assert.ok(queue.some((batch) => batch.holds(channel)), channel);
  assert.ok(!queue.some((batch) => batch.holds("baz")));
  assert.ok(queue.some((batch) => batch.isFrom(client)));
  assert.ok(!queue.some((batch) => batch.isFrom(new TextEncoder().encode("you"))));
  assert.ok(queue.size > 0);
});

Deno.test("full batches are committed before later ones", () => {
  const queue = new PublishQueue(1024);
  const first = add(queue, "foo", false);
  assert.ok(queue.close(first));
  const second = add(queue, "bar", false);
  assert.ok(queue.close(second));
  add(queue, "baz", false);
  const size = first.size + second.size;
  assert.ok(queue.size > size && queue.some((batch) => batch.holds("foo")));
  assert.equal(queue.close(add(queue, "new", true)), false);
  assert.deepEqual(takeAll(queue), [["new"], ["foo"], ["bar"], ["baz"]]);
  assert.equal(queue.size, 0);
});
