import assert from "node:assert/strict";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { Bridge } from "./bridge.ts";
import { CopyFailed } from "./copy_failed.ts";
import type { StreamPlan } from "./plan.ts";
import type { Target } from "./target.ts";

Deno.test("a bridge that was interrupted after creating its stream is completed", async () => {
  const done: string[] = [];
  const manager = {
    streams: { update: async (name: string) => void done.push(`update ${name}`) },
    consumers: { add: async (stream: string) => void done.push(`consumer of ${stream}`) },
  };
  const target = { manager, info: async () => ({ state: { messages: 0 } }) } as unknown as Target;
  await new Bridge(target, { channel: "foo", stream: "foo" } as StreamPlan).build();
  assert.deepEqual(done, ["update foo_early", "consumer of foo_early"]);
});

Deno.test("a bridge survives a temporary outage of its servers at any step", async () => {
  const clock = new VirtualClock();
  const published: string[] = [];
  const told: string[] = [];
  let removals = 0;
  let returned = 0;
  const message = { seq: 1, data: new TextEncoder().encode("early"), nak: () => void returned++ };
  const messages = () => ({
    stop() {},
    async *[Symbol.asyncIterator]() {
      yield message;
    },
  });
  const consumers = { info: async () => ({ num_waiting: 0, num_ack_pending: 0 }) };
  const target = {
    manager: { consumers, jetstream: () => ({ consumers: { get: async () => ({ consume: messages }) } }) },
    removeMessage: async () => {
      if (++removals === 3) throw new CopyFailed("impossible", "the end of this test");
      throw new CopyFailed("again", "timeout");
    },
  } as unknown as Target;
  const publish = async (data: Uint8Array) => void published.push(new TextDecoder().decode(data));
  const bridge = new Bridge(target, { channel: "foo", stream: "foo" } as StreamPlan);
  const carried = assert.rejects(
    bridge.carry(publish, clock, false, (text) => told.push(text)),
    /the end of this test/,
  );
  await clock.advance(10_000);
  await carried;
  assert.deepEqual([published, told, returned], [["early", "early", "early"], ["timeout"], 3]);
});
