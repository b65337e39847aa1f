import assert from "node:assert/strict";
import {
  historyOf,
  isNewer,
  isOtherMessage,
  isOtherStream,
  isRecreated,
  isSameMessage,
  missedCount,
} from "./origin_history.ts";

const HISTORY = { since: 9_000n, created: 9_000n, first: 5, begin: 1 };

Deno.test("a history begins at the creation or at an older message, and a mirror has no creation time", () => {
  const facts = { created: 9n, isMirror: false, isCompacted: false, configuredFirst: 0, first: 5, firstTime: 10n };
  const cases = [
    [{}, [9n, 9n, 1]],
    [{ firstTime: 8n, configuredFirst: 3 }, [8n, 9n, 3]],
    [{ firstTime: undefined, isCompacted: true }, [9n, 9n, 0]],
    [{ isMirror: true }, [9n, 0n, 0]],
    [{ isMirror: true, firstTime: undefined }, [0n, 0n, 0]],
  ] as const;
  for (const [changes, [since, created, begin]] of cases) {
    assert.deepEqual(historyOf({ ...facts, ...changes }), { since, created, begin, first: 5 });
  }
});

Deno.test("another creation time is another stream, unless one is unknown or the stream was restored", () => {
  assert.deepEqual([8, 9, 0].map((known) => isOtherStream(HISTORY, known)), [true, false, false]);
  for (const each of [{ since: 1n }, { since: 0n, created: 0n }]) assert.ok(!isOtherStream({ ...HISTORY, ...each }, 8));
});

Deno.test("an origin is recreated if it holds copied sequences, all of them newer than the last copy", () => {
  const cases = [[5, 8, 0, true], [5, 8, 7, true], [4, 8, 0, false], [5, 9, 0, false], [5, 0, 0, false], [
    5,
    8,
    9,
    false,
  ]];
  for (const [position, time, known, expected] of cases as [number, number, number, boolean][]) {
    assert.equal(isRecreated(HISTORY, position, time, known), expected);
  }
  assert.ok(isRecreated({ ...HISTORY, created: 0n }, 5, 8, 0));
});

Deno.test("messages are missed after the position, or from the beginning of another stream", () => {
  assert.deepEqual([0, 2, 4, 7].map((position) => missedCount(HISTORY, position, 9)), [0, 2, 0, 0]);
  assert.deepEqual([2, 4].map((position) => missedCount(HISTORY, position, 8)), [4, 0]);
  assert.equal(missedCount({ ...HISTORY, begin: 0 }, 2, 9), 0);
});

Deno.test("times within 3 µs are the same message, and those beyond 1 ms another", () => {
  const held = (later: number) => BigInt(5_000 + later) * 1_000n;
  assert.deepEqual([-4, -3, 3, 4].map((later) => isSameMessage(held(later), { time: 5_000 })), [
    false,
    true,
    true,
    false,
  ]);
  assert.ok(!isSameMessage(0n, { time: 0 }));
  const others = (kind: string, time = 5_000) => {
    const atPosition = { time, kind } as Parameters<typeof isOtherMessage>[1];
    const all = [-1_001, -1_000, 1_000, 1_001];
    return [
      all.filter((later) => isOtherMessage(held(later), atPosition)),
      all.filter((later) => isNewer(held(later), { time, atPosition })),
    ];
  };
  assert.deepEqual(others("exact"), [[-1_001, 1_001], [1_001]]);
  assert.deepEqual([others("lower bound"), others("exact", 0)], [[[], []], [[], []]]);
});
