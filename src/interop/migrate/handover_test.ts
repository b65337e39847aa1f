import assert from "node:assert/strict";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { CopyFailed } from "./copy_failed.ts";
import { Handover } from "./handover.ts";
import type { ConsumerInfo } from "./library.ts";
import type { Target } from "./target.ts";

Deno.test("a consumer whose messages break off can be asked again", async () => {
  async function* fetch() {
    yield { seq: 1 };
    throw new Error("heartbeats missed");
  }
  const manager = {
    consumers: { update() {} },
    jetstream: () => ({ consumers: { get: () => ({ fetch }) } }),
  };
  const plan = { subscription: "", client: "", consumer: "me_d", ackWait: 0, maxPending: 0 };
  const target = { manager } as unknown as Target;
  const handover = new Handover(target, new VirtualClock(), { channel: "foo", stream: "foo" }, plan);
  const info = { num_waiting: 0, num_ack_pending: 2, delivered: { stream_seq: 3 } } as ConsumerInfo;
  await assert.rejects(handover.place(info), (error: unknown) => {
    return error instanceof CopyFailed && error.code === "again" && error.message === "heartbeats missed";
  });
});
