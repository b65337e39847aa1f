/** Reads over the direct links, their timeouts, and their end when the node closes. */
import assert from "node:assert/strict";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import type { Inbound } from "../../ports/message_bus.ts";
import { type ReadFrame, ReadKind } from "../wire/mod.ts";
import { ReadIndex } from "./read_index.ts";

const PEER = { nodeId: "b", incarnation: "b0", boot: "boot b" };

/** `sent` has the frames, the pushes and the confirmed rounds; `messages` has what went to the bus. */
function setUp(role: "leader" | "follower", nodeId = "a") {
  const [clock, sent, messages] = [new VirtualClock(), [] as unknown[], [] as Uint8Array[]];
  const state = { isLinked: true, isConnected: true, isSubscribed: true, stopped: false };
  const rounds: ((index: number | undefined) => void)[] = [];
  const applier = { applied: 5, isHeld: false, reached: () => new Promise<void>(() => {}) };
  const raft = {
    ...{ role, leader: "b", term: 3, leading: role === "leader", catchUp: () => false },
    ...{ readIndexFor: (): unknown => 5, mayConfirm: (term: number) => term === 3 },
  };
  let handle: (inbound: Inbound) => void;
  const index = new ReadIndex({
    ...{ clock, applier, clusterId: "c", nodeId, incarnation: `${nodeId}0`, boot: `boot ${nodeId}` },
    bus: {
      subscribe: (_: string, to: typeof handle) => (handle = to, { unsubscribe: () => state.isSubscribed = false }),
      publish: (_: unknown, payload: Uint8Array) => state.isConnected && messages.push(payload.slice()) > 0,
    },
    transport: {
      sendReadFrame: (_: string, { kind, number, value }: ReadFrame) =>
        state.isLinked && sent.push([kind, number, value]) > 0,
      push: () => sent.push("push"),
    },
    node: { raft, read: rounds.push.bind(rounds), confirmRound: (...values: unknown[]) => sent.push(values) },
    ...{ prepare() {}, stopped: () => state.stopped },
  } as never);
  const results: boolean[] = [];
  const read = (how: "catchUp" | "confirm" = "catchUp") => {
    void index[how]().then((result) => results.push(result));
    return clock.settle();
  };
  const receive = (kind: ReadFrame["kind"], number: number, value: number) => {
    index.receive({ kind, number, value }, PEER as never);
    return clock.settle();
  };
  const deliver = (buffer: Uint8Array) => {
    handle({ buffer, payloadStart: 0, payloadEnd: buffer.length } as Inbound);
    return clock.settle();
  };
  return { clock, index, state, raft, applier, rounds, sent, messages, results, read, receive, deliver };
}

Deno.test("a follower's request is a frame, and only the reply with its number counts", async () => {
  const { read, receive, sent, messages, results } = setUp("follower");
  await read();
  assert.deepEqual([sent, messages], [[[ReadKind.indexRequest, 1, 3], "push"], []]);
  await receive(ReadKind.indexReply, 2, 5);
  assert.equal(results.length, 0);
  await receive(ReadKind.indexReply, 1, 5);
  assert.deepEqual(results, [true]);
});

Deno.test("replies to frames are pushed once, at the end of their batch or of the turn", async () => {
  const { index, clock, receive, sent, messages } = setUp("leader");
  index.receive({ kind: ReadKind.indexRequest, number: 8, value: 3 }, PEER as never);
  index.endBatch();
  assert.deepEqual(sent.splice(0), [[ReadKind.indexReply, 8, 5], "push"]);
  index.endBatch();
  await clock.settle();
  await receive(ReadKind.roundRequest, 9, 2);
  await receive(ReadKind.roundRequest, 9, 3);
  await receive(ReadKind.roundReply, 9, 3);
  assert.deepEqual([sent, messages], [[[ReadKind.roundReply, 9, 3], "push", ["b", "b0", 3, 9]], []]);
});

Deno.test("a reply without a link is a message, which counts only for the process that has asked", async () => {
  const { state, receive, messages } = setUp("leader");
  state.isLinked = false;
  await receive(ReadKind.indexRequest, 1, 3);
  await receive(ReadKind.roundRequest, 1, 3);
  for (const nodeId of ["b", "c"]) {
    const { read, deliver, results, sent } = setUp("follower", nodeId);
    await read();
    sent.length = 0;
    for (const message of [Uint8Array.of(0x0a, 9), ...messages]) await deliver(message);
    assert.deepEqual([results, sent], nodeId === "b" ? [[true], [["a", "a0", 3, 1]]] : [[], []]);
  }
});

Deno.test("a read fails at once without a leader, a connection or a usable state", async () => {
  const causes: ((made: ReturnType<typeof setUp>) => unknown)[] = [
    ({ raft }) => raft.leader = "",
    ({ raft }) => raft.role = "leader",
    ({ applier }) => applier.isHeld = true,
    ({ state }) => state.isLinked = state.isConnected = false,
  ];
  for (const cause of causes) {
    const made = setUp("follower");
    cause(made);
    await made.read();
    assert.deepEqual(made.results, [false], String(cause));
  }
});

Deno.test("each request has its own 250 ms, and twice as long after a timeout and a pause of one second", async () => {
  const { clock, index, read, receive, results } = setUp("follower");
  await read();
  await receive(ReadKind.indexReply, 1, 5);
  await clock.advance(100);
  for (const timeout of [250, 500]) {
    results.length = 0;
    await read();
    await clock.advance(timeout - 1);
    assert.equal(results.length, 0);
    await clock.advance(1000);
    assert.deepEqual([results, index.isAvailable], [[false], false]);
    await clock.advance(1);
    assert.equal(index.isAvailable, true);
  }
});

Deno.test("a refusal, and an index that is applied in time, cause no pause", async () => {
  const { clock, index, applier, read, receive, results } = setUp("follower");
  await read();
  await receive(ReadKind.indexReply, 1, 0);
  applier.reached = () => Promise.resolve(void (applier.applied = 6));
  await read();
  await receive(ReadKind.indexReply, 2, 6);
  await clock.advance(300);
  assert.deepEqual([results, index.isAvailable], [[false, true], true]);
});

Deno.test("confirmations that arrive during a round share the next one, and fail once the node has stopped", async () => {
  const { clock, state, rounds, read, results } = setUp("leader");
  for (let i = 0; i < 3; i++) await read("confirm");
  assert.equal(rounds.length, 1);
  rounds[0]!(5);
  await clock.settle();
  assert.deepEqual([results, rounds.length], [[true], 2]);
  state.stopped = true;
  rounds[1]!(5);
  await clock.settle();
  assert.deepEqual([results, rounds.length], [[true, false, false], 2]);
});

Deno.test("closing fails all reads at once, and leaves no timer, subscription or reply", async () => {
  const { clock, index, state, raft, rounds, read, receive, results, sent } = setUp("follower");
  await read();
  await read();
  Object.assign(raft, { leading: true, readIndexFor: () => "needs round" });
  await receive(ReadKind.indexRequest, 1, 3);
  await read("confirm");
  sent.length = 0;
  index.close();
  await Promise.resolve();
  assert.deepEqual([results, clock.nextAt, state.isSubscribed], [[false, false, false], undefined, false]);
  rounds[0]!(5);
  await receive(ReadKind.roundRequest, 1, 3);
  assert.deepEqual([sent.filter((each) => each !== "push"), index.isAvailable], [[], false]);
});
