import assert from "node:assert/strict";
import type { ConsumerConfig, StreamConfig } from "../../../protocol/jetstream/mod.ts";
import { isDurableSourcing, isListed, type NamedConfig, planSourcing, sourcingConfig } from "./mirror_consumers.ts";

Deno.test("only a named sourcing request to a stream that waits for acks makes a durable consumer", () => {
  const cases = [
    [{}, "c", "workqueue", ["c", true, false]],
    [{ direct: true }, "c", "workqueue", ["c", false, false]],
    [{ direct: true }, "c", "interest", ["c", true, false]],
    [{ direct: true, sourcing: true }, "", "workqueue", ["id", false, false]],
    [{ direct: true, sourcing: true }, "c", "limits", ["c-id", false, false]],
    [{ direct: true, sourcing: true }, "c", "workqueue", ["c", true, true]],
  ] as const;
  for (const [requested, name, retention, expected] of cases) {
    const config = sourcingConfig(requested as ConsumerConfig, name, { retention } as StreamConfig, () => "id");
    assert.deepEqual([config.name, isListed({ config }), isDurableSourcing(config)], expected);
  }
});

Deno.test("a new durable consumer keeps its start as a sequence, and takes no pause from the request", () => {
  const wanted = { name: "c", opt_start_time: "t", pause_until: "p" } as NamedConfig;
  assert.deepEqual([planSourcing(wanted, 1, undefined), planSourcing(wanted, 2, undefined)], [
    { config: { name: "c", deliver_policy: "all" }, start: 1 },
    { config: { name: "c", deliver_policy: "by_start_sequence", opt_start_seq: 2 }, start: 2 },
  ]);
});
