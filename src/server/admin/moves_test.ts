import assert from "node:assert/strict";
import type { Operation } from "../../protocol/operations/operations.ts";
import { moveCommands } from "./moves.ts";
import type { AdminDependencies } from "./dependencies.ts";
import { AdminRequest } from "./admin_request.ts";

/** Returns the result of a move during which the client reconnects repeatedly, or the channel is deleted. */
async function moved(returns: number, isRemoved = false) {
  const channel = { name: "foo", incarnation: 1, last: 3, expiredBefore: 0, subscriptions: new Map() };
  const durable = {
    ...{ id: 1, channel, clientId: "me", formerClientId: "", durableName: "d", isDurable: true, offline: false },
    ...{ inbox: "inbox", ackInbox: "acks", maxInFlight: 1, ackWaitInSecs: 30, lastSent: 3, pending: new Map() },
  };
  channel.subscriptions.set(1, durable);
  const channels = new Map([["foo", channel]]);
  let left = returns;
  const journal = {
    flushReports() {},
    commit(operations: readonly Operation[]) {
      const moving = operations.find(({ kind }) => kind === "subscribe");
      if (moving?.kind === "subscribe" && left-- <= 0) Object.assign(durable, { offline: true, inbox: moving.inbox });
      if (isRemoved) channels.delete("foo");
      if (operations.some(({ kind }) => kind === "create channel")) channels.set("foo", channel);
      return operations.map(() => ({ kind: "done" }));
    },
  };
  const parts = {
    machine: { state: { channels, clients: new Map() } },
    publisher: { flush() {} },
    clock: { now: () => 0 },
    nuid: { next: () => "n" },
    journal,
  };
  const request = {
    channel: "foo",
    incarnation: 1,
    last_seq: 3,
    ids: [1],
    stream: "foo",
    consumer: "me_d",
    force: true,
  };
  return await moveCommands(parts as unknown as AdminDependencies)["sub.move"]!(new AdminRequest(request));
}

Deno.test("a move that succeeds at the last attempt is reported as done", async () => {
  for (const returns of [0, 1, 4]) assert.equal((await moved(returns)).kind, "done", `after ${returns}`);
  assert.deepEqual(await moved(5), { kind: "refused", text: "its clients come back at once: stop them first" });
});

Deno.test("a channel that is removed while its durable moves does not come back", async () => {
  assert.deepEqual(await moved(0, true), { kind: "gone" });
});
