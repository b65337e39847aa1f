import assert from "node:assert/strict";
import { ampleMemory } from "../../../tests/support/virtual/ample_memory.ts";
import { StoreFailed } from "../../ports/store.ts";
import { Ages } from "../../protocol/elapsed_time.ts";
import { readStreamConfig } from "../../protocol/jetstream/mod.ts";
import { Machine, recoverState } from "../../streaming/mod.ts";
import { rebuildStreams } from "./stream_indexes.ts";

Deno.test("an unreadable stream does not keep the others from being rebuilt", async () => {
  const stored = ["a", "b"].map((name) => {
    const config = readStreamConfig({ name, subjects: [`${name}.>`] }, { replicas: 1 });
    const metadata = new Map([["stream", JSON.stringify({ config, created: "0", apart: true })]]);
    return {
      name: `$JS.${name}`,
      last: 3,
      lastTimestamp: 1n,
      subscriptions: [],
      highestSubscriptionId: 0,
      notes: metadata,
    };
  });
  const settings = { heartbeatInterval: 1_000, heartbeatTimeout: 100, heartbeatFailCount: 3 };
  const machine = new Machine(settings, recoverState([], stored).state);
  const messages = { first: 1, last: 3, count: 3, sequenceAt: () => 4 };
  const read = (name: string) => {
    if (name === "$JS.a") throw new StoreFailed("io", "the disk is gone");
    return 4;
  };
  const parts = {
    memory: ampleMemory(),
    machine,
    recorder: {
      channels: new Map(stored.map(({ name }) => [name, { messages }])),
      policy: { flush() {} },
      syncAll() {},
    },
    reader: { read },
    clock: { agesIn: () => new Ages([], undefined, 0n), now: () => 0, soon: (run: () => void) => run() },
    outbound: { leading: true, perform: () => {} },
  };
  const failures: string[] = [];
  await rebuildStreams(parts as unknown as Parameters<typeof rebuildStreams>[0], (stream, { message }) => {
    failures.push(`${stream}: ${message}`);
  });
  assert.deepEqual(failures, ["a: the disk is gone"]);
  const isComplete = (stream: string) => machine.state.streams.get(stream)!.stream!.index!.isComplete;
  assert.deepEqual([isComplete("a"), isComplete("b")], [false, true]);
});
