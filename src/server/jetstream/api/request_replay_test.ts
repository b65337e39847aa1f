import assert from "node:assert/strict";
import { VirtualClock } from "../../../../tests/support/virtual/virtual_clock.ts";
import { ReplyLog } from "../../publish/mod.ts";
import type { ApiOperation } from "./api.ts";
import { type HeldRequest, RequestReplay } from "./request_replay.ts";

const repeatable: ApiOperation = { replyType: "a", isRepeatable: true, handle: () => undefined };
const once: ApiOperation = { replyType: "b", handle: () => undefined };

function held(operation: ApiOperation, at: number): HeldRequest {
  return { operation, request: { names: [String(at)], text: "", reply: new Uint8Array(0) }, at };
}

function times(requests: readonly HeldRequest[]): number[] {
  return requests.map(({ at }) => at);
}

Deno.test("a request without a reply for three seconds is overdue once, and is not executed later", () => {
  const requests = new RequestReplay();
  for (const each of [held(repeatable, 1_000), held(once, 2_000), held(repeatable, 3_000)]) requests.keep(each);
  assert.deepEqual(times(requests.overdue(3_999)), []);
  const overdue = requests.overdue(5_000);
  assert.deepEqual([times(overdue), times(requests.overdue(5_000))], [[1_000, 2_000], []]);
  requests.drop(overdue);
  assert.deepEqual(times(requests.take(5_000).others), [3_000]);
});

Deno.test("a request that only this server received is executed however late, but pull requests expire", () => {
  const requests = new RequestReplay();
  const lasting = { position: () => 0, resume: () => {}, end() {} };
  requests.keepOnly(held(once, 1_000));
  requests.keepOnly(held({ ...repeatable, lasting }, 1_001));
  assert.deepEqual(requests.take(60_000).others.map(({ operation }) => operation), [once]);
});

Deno.test("the next leader replays neither an acknowledged write nor a read whose reply subject is shared", async () => {
  const clock = new VirtualClock();
  const follower = new ReplyLog({}, clock);
  const leader = new ReplyLog({
    commitReplies: (keys) => Promise.resolve(keys.forEach((key) => follower.ledger.decided(key, 0))),
  }, clock);
  const create: ApiOperation = { ...repeatable, replyType: "stream_create_response" };
  const request = (operation: ApiOperation, at: number, inbox: number) => {
    const { request } = held(operation, at);
    return { operation, at, request: { ...request, reply: Uint8Array.of(inbox) } };
  };
  const [refused, late] = [request(create, 1, 1), request(create, 6, 6)];
  const requests = new RequestReplay({ replies: follower, clock });
  const reads = [request(repeatable, 3, 3), request(repeatable, 4, 3), request(repeatable, 5, 5)];
  for (const each of [refused, request(create, 2, 2), ...reads]) requests.keep(each);
  let sent = 0;
  const previous = new RequestReplay({ replies: leader, clock });
  for (const each of [refused, late]) previous.reply(create, each.request, true, () => sent++);
  assert.equal(sent, 0, "a refusal waits for its commit");
  await clock.settle();
  assert.equal(sent, 2);
  assert.deepEqual(times(requests.take(10).others), [2, 5]);
  assert.ok(requests.takeReplied(create, late.request));
});

Deno.test("a held pull request is forgotten once it is old and its inbox has no subscriber", () => {
  const requests = new RequestReplay();
  for (const [inbox, at] of [[1, 1_000], [2, 2_000], [3, 20_000]] as const) {
    const pull = held(once, at);
    requests.keepPull(`${inbox}`, { ...pull, request: { ...pull.request, reply: Uint8Array.of(inbox) }, position: 0 });
  }
  requests.forgetAbandonedPulls(40_000, ([inbox]) => inbox === 2);
  assert.deepEqual(times(requests.take(40_000).pulls), [2_000, 20_000]);
});

Deno.test("a request that is not repeatable cancels the earlier requests for its stream", () => {
  const requests = new RequestReplay();
  for (
    const [operation, stream, at] of [[repeatable, "A", 1], [repeatable, "B", 2], [once, "A", 3], [
      repeatable,
      "A",
      4,
    ]] as const
  ) {
    requests.keep({ operation, at, request: { names: [stream], text: "", reply: new Uint8Array(0) } });
  }
  assert.deepEqual(times(requests.take(5).others), [2, 4]);
});

Deno.test("with a leader, only the reads from before it was known are overdue, unless their reply subject is shared", () => {
  const requests = new RequestReplay();
  const create = { ...repeatable, replyType: "stream_create_response" };
  const kept = [[repeatable, 1], [once, 2], [create, 3], [repeatable, 4], [repeatable, 5], [repeatable, 4]] as const;
  for (const [i, [operation, inbox]] of kept.entries()) {
    const each = held(operation, 1_000 + i);
    requests.keep({ ...each, request: { ...each.request, reply: Uint8Array.of(inbox) } });
  }
  assert.deepEqual([times(requests.overdue(3_999, 1_004)), times(requests.overdue(5_000, 1_004))], [[], [1_000]]);
});
