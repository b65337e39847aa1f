import assert from "node:assert/strict";
import { VirtualClock } from "../../tests/support/virtual/virtual_clock.ts";
import type { UserConnection } from "../compose/mod.ts";
import { covers } from "../protocol/subjects/subjects.ts";
import { UserRefused } from "../protocol/user_messages.ts";
import { PageWatches } from "./page_watches.ts";

type Receiver = Parameters<UserConnection["subscribe"]>[1];

function connection() {
  const receivers = new Set<Receiver>();
  return {
    isOpen: true,
    receivers,
    async subscribe(_: string, receive: Receiver) {
      receivers.add(receive);
      return () => void receivers.delete(receive);
    },
    deliver(size: number) {
      for (const receive of receivers) {
        receive((most = size) => ({ subject: "a", headers: [], data: new Uint8Array(Math.min(most, size)) }));
      }
    },
  };
}

Deno.test("a watch returns or counts every message, and ends when it is not polled", async () => {
  const [clock, owner] = [new VirtualClock(), connection()];
  const watches = new PageWatches(clock);
  const id = await watches.begin(owner, ["a"]);
  for (const [size, kept] of [[1, 100], [1e6, 4], [1, 100]] as const) {
    for (let i = 0; i < 250; i++) owner.deliver(size);
    await clock.advance(60_000);
    const { messages, dropped } = watches.take(owner, id);
    assert.deepEqual([messages.length, dropped], [kept, 250 - kept]);
  }
  assert.throws(() => watches.take(connection(), id), /has ended/);
  await clock.advance(80_000);
  assert.equal(owner.receivers.size, 0);
});

Deno.test("watches are limited per session and per server, and an ended session's do not count", async () => {
  const watches = new PageWatches(new VirtualClock());
  const owners = Array.from({ length: 4 }, connection);
  for (const owner of owners) {
    for (let i = 0; i < 4; i++) await watches.begin(owner, ["a"]);
    await assert.rejects(watches.begin(owner, ["a"]), /stop one/);
  }
  await assert.rejects(watches.begin(connection(), ["a"]), /stop one/);
  owners[0]!.isOpen = false;
  await watches.begin(connection(), ["a"]);
});

Deno.test("a watch of MQTT topics gets what an MQTT subscriber does, as far as its user may subscribe", async () => {
  const published = ["shop.a", "$MQTT.publish.shop.b", "$MQTT.publish.$x", "_INBOX.c", "$JS.API.INFO", "shop.d+e"];
  const seen = async (pattern: string, denied = "") => {
    const receivers = new Map<string, Receiver>();
    const subscribe = async (subject: string, receive: Receiver) => {
      if (subject === denied) throw new UserRefused("denied", subject);
      receivers.set(subject, receive);
      return () => {};
    };
    const [watches, owner] = [new PageWatches(new VirtualClock()), { isOpen: true, subscribe }];
    const id = await watches.begin(owner, [pattern], true);
    for (const subject of published) {
      for (const [filter, receive] of receivers) {
        if (covers(filter, subject)) receive(() => ({ subject, headers: [], data: new Uint8Array(0) }));
      }
    }
    return watches.take(owner, id).messages.map((message) => (message as { channel: string }).channel);
  };
  for (const pattern of [">", "*.>", "shop.>"]) assert.deepEqual(await seen(pattern), ["shop.a", "shop.b"]);
  assert.deepEqual(await seen("shop.>", "$MQTT.publish.shop.>"), ["shop.a"]);
  await assert.rejects(seen("shop.>", "shop.>"), UserRefused);
});
