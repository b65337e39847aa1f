import assert from "node:assert/strict";
import { VirtualClock } from "../../../tests/support/virtual_clock.ts";
import type { StreamConfig } from "../../protocol/jetstream/mod.ts";
import type { RemoveAcknowledged } from "../../protocol/operations.ts";
import { sequencesIn } from "../../protocol/sequence_runs.ts";
import { SubjectIndex } from "../../streaming/contents/mod.ts";
import type { Channel } from "../../streaming/mod.ts";
import { removeExcess } from "./lowered_limits.ts";
import type { RemovalDependencies } from "./stepwise_removal.ts";

const UNLIMITED = { discard: "old", max_msgs: -1, max_bytes: -1, max_msgs_per_subject: -1 };

for (const limit of [{ max_msgs_per_subject: 1 }, { max_msgs: 1 }, { max_bytes: 10 }]) {
  Deno.test(`a staged publish does not displace the last stored message under ${JSON.stringify(limit)}`, async () => {
    const index = new SubjectIndex();
    for (let sequence = 1; sequence <= 4; sequence++) index.add(sequence, "key", 10);
    const channel = { name: "c", last: 3, stream: { index, config: UNLIMITED } } as unknown as Channel;
    const clock = new VirtualClock();
    const commit = ([operation]: RemoveAcknowledged[]) => {
      index.removeAll(sequencesIn(operation!.removed));
      return [{ kind: "done" }];
    };
    const deps = {
      clock,
      machine: { state: { channels: new Map([["c", channel]]) } },
      journal: { commit, flushReports() {} },
      publisher: { flush() {} },
    } as unknown as RemovalDependencies;
    await Promise.all([removeExcess(deps, channel, { ...UNLIMITED, ...limit } as StreamConfig), clock.advance(10)]);
    assert.deepEqual(index.sequences(), [3, 4]);
  });
}
