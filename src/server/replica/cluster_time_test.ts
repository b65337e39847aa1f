/** What a node takes from the other members' reports. `tests/scenarios/cluster/time_model_test.ts` covers the rest. */
import assert from "node:assert/strict";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import type { TimeReport } from "../../ports/clock.ts";
import { silentLog } from "../../ports/log.ts";
import { decodeTimeRecord } from "../../protocol/elapsed_time.ts";
import { ClusterTime } from "./cluster_time.ts";

const DAY = 86_400_000_000_000n;

function node(record: (wall: bigint) => string, steps = (_wall: bigint) => "") {
  const clock = new VirtualClock(), wall = clock.wall(), recorded = decodeTimeRecord(record(wall));
  const cluster = { agreedTime: { earliest: wall, latest: wall }, timeReports: [] as TimeReport[] };
  const deps = { clock, log: silentLog, cluster, author: "own", steps: steps(wall), newest: 0n, mayRecord: () => true };
  return { wall, cluster, time: new ClusterTime({ ...deps, recorded: () => recorded, isLeading: () => false }) };
}

Deno.test("a step that a running member has seen is no downtime", () => {
  const { wall, cluster, time } = node((wall) => `${wall - DAY} 0 0 0   other `);
  assert.equal(time.reading.elapsed, wall);
  cluster.timeReports = [{ trusted: wall - DAY, steps: "" }];
  assert.deepEqual([time.reading.elapsed, time.reading.offset], [wall - DAY, DAY]);
});

for (const record of [() => "", (wall: bigint) => `${wall} 0 0 0   other `]) {
  const when = record(0n) === "" ? "before the first record" : "although the record lacks them";
  const listed = (wall: bigint) => `${wall - 2n * DAY}-${wall - DAY}`;

  Deno.test(`the steps that release 1.6.0 has listed on another member count ${when}`, () => {
    const { wall, cluster, time } = node(record);
    cluster.timeReports = [{ trusted: undefined, steps: listed(wall) }];
    assert.equal(time.agesIn({ timeMarks: [] }).of(1, wall - 3n * DAY), 2n * DAY);
    assert.equal(String(time.reading.steps), listed(wall));
  });

  Deno.test(`a node reports its own steps ${when}`, () => {
    const { wall, time } = node(record, listed);
    assert.deepEqual([time.report.steps, String(time.reading.steps)], [listed(wall), listed(wall)]);
  });
}
