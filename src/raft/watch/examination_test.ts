import assert from "node:assert/strict";
import { presence, scriptedDiscovery } from "../../../tests/support/raft/presences.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { type ExaminationReport, Examinations } from "./examination.ts";

function setUp(...others: string[]) {
  const [clock, calls] = [new VirtualClock(), { pings: 0, changes: 0 }];
  const discovery = scriptedDiscovery(clock, [presence("b")]);
  const examinations = new Examinations({
    ...{ clock, discovery, others: () => others, changed: () => calls.changes++ },
    pingHubs: () => Promise.resolve(void calls.pings++),
  });
  const hear = (nodeId: string, report: Partial<ExaminationReport>, operations = 5) =>
    examinations.heard({ nodeId, operations }, { asked: 0, completed: 0, unheard: [], ...report });
  return { clock, calls, discovery, examinations, hear };
}

Deno.test("a follower completes each examination once, and names the voters that did not reply", async () => {
  for (const [others, takes, unheard] of [[["b"], 0, []], [["b", "c"], 2000, ["c"]]] as const) {
    const { clock, calls, discovery, examinations, hear } = setUp(...others);
    for (const asked of [0, 7, 7, 0]) hear("b", { asked });
    assert.deepEqual(examinations.report, { asked: 0, completed: 0, unheard: [] });
    await clock.advance(takes);
    assert.deepEqual(examinations.report, { asked: 0, completed: 7, unheard });
    assert.deepEqual([calls, discovery.told], [{ pings: 1, changes: 1 }, 1]);
  }
});

Deno.test("a leader waits for the reports of live voters that take part, and pairs those that have reported", async () => {
  const { clock, calls, discovery, examinations, hear } = setUp("b", "c", "old", "down", "stale", "mute");
  const result = examinations.run(Promise.resolve(["down"]));
  const { asked } = examinations.report;
  hear("b", { completed: asked, unheard: ["c", "mute"] });
  hear("c", { completed: asked });
  hear("old", {}, 4);
  hear("stale", { completed: asked + 1 });
  await clock.advance(60_000);
  assert.deepEqual(await result, { absent: ["stale", "mute"], cut: [["b", "c"]] });
  assert.deepEqual([examinations.report.asked, calls.changes], [0, 2]);
  assert.deepEqual(discovery.surveys.slice(0, 2), [[0, 250], [260, 250]]);
  void examinations.run(Promise.resolve([]));
  assert.equal(examinations.report.asked, asked + 60_000_000);
});
