import assert from "node:assert/strict";
import { RecordingLog } from "../../../tests/support/recording_log.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { joinCluster, JoinReply } from "./join_request.ts";

/** The leader replies with `replies`, and then never. The node gives up after 21 seconds. */
async function join(...replies: Uint8Array[]) {
  const [clock, log, askedAt] = [new VirtualClock(), new RecordingLog(), [] as number[]];
  const request = () => Promise.resolve(replies[0] ? { kind: "reply", payload: replies.shift() } : { kind: "timeout" });
  const refusal = joinCluster(
    { bus: { request } as never, clock, log, clusterId: "test", announce: () => askedAt.push(clock.now()) },
    () => ({ nodeId: "a", incarnation: "a0", boot: "1", identity: "" }),
    () => clock.now() > 21_000,
  );
  await clock.advance(22_000);
  return { refusal: await refusal, askedAt, lines: log.lines };
}

Deno.test("a join request is repeated with growing pauses until it is accepted or refused", async () => {
  const { askedAt, lines } = await join();
  assert.deepEqual(askedAt.slice(0, 7), [0, 50, 150, 350, 750, 1550, 2550]);
  assert.deepEqual(lines, Array(2).fill("WRN still trying to join Raft group test: no leader has replied"));
  const retries = [Uint8Array.of(0x0a, 9), JoinReply.encode({ error: "later", code: "retry" })];
  const expected = { askedAt: [0, 50, 150], lines: [] };
  assert.deepEqual(await join(...retries, JoinReply.encode({ identity: "i" })), { ...expected, refusal: undefined });
  assert.deepEqual(await join(...retries, JoinReply.encode({ error: "no", code: "refused" })), {
    ...expected,
    refusal: "no",
  });
});
