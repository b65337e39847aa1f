import assert from "node:assert/strict";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import type { Diagnosis, FindingCode } from "../../protocol/monitoring/diagnosis.ts";
import { examineUntilSettled } from "./doctor.ts";

/** Returns the seconds that `--wait 10m` takes if each finding ends at the given second. */
async function waited(ends: Partial<Record<FindingCode, number>>): Promise<number> {
  const clock = new VirtualClock();
  const start = clock.now();
  const elapsed = () => (clock.now() - start) / 1_000;
  const examine = async () => {
    const findings = Object.entries(ends).filter(([, end]) => elapsed() < end).map(([code]) => ({ code }));
    return { findings } as unknown as Diagnosis;
  };
  const waiting = examineUntilSettled(examine, clock, 600_000).then(elapsed);
  await clock.advance(601_000);
  return waiting;
}

Deno.test("doctor waits for a leader and for nodes, but not for lasting findings", async () => {
  assert.equal(await waited({ paused: Infinity }), 0);
  assert.equal(await waited({ no_leader: 3 }), 3);
  assert.equal(await waited({ node_silent: 20, node_behind: 40 }), 40);
  assert.equal(await waited({ node_silent: Infinity }), 600);
});

Deno.test("doctor waits for a node's announcement, but not for the rest of a rolling upgrade", async () => {
  assert.equal(await waited({ upgrade_pending: 1 }), 1);
  assert.equal(await waited({ node_silent: 30, upgrade_pending: 31 }), 31);
  assert.equal(await waited({ node_behind: 30, upgrade_pending: Infinity }), 35);
});

Deno.test("doctor passes only after a new heartbeat of each origin", async () => {
  for (const [heartbeat, codes] of [[3_000, []], [Infinity, ["source_silent"]]] as const) {
    const clock = new VirtualClock();
    const start = clock.now();
    const examine = async () => {
      const elapsed = clock.now() - start;
      const age = elapsed < heartbeat ? elapsed + 2_000 : elapsed - heartbeat;
      const silent = { findings: [{ code: "source_silent", level: "warning" }] };
      return (age > 7_000 ? silent : { findings: [], contact_age: age }) as unknown as Diagnosis;
    };
    const result = examineUntilSettled(examine, clock, 0).then(({ findings }) => ({ findings, at: clock.now() }));
    await clock.advance(10_000);
    const { findings, at } = await result;
    assert.deepEqual([findings.map(({ code }) => code), at - start], [codes, Math.min(heartbeat, 5_250)]);
  }
});
