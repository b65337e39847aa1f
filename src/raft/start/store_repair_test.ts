/** A store that lacks what its snapshot names, where no other node could help. */
import assert from "node:assert/strict";
import { TestCluster } from "../../../tests/support/raft/raft_cluster.ts";
import { StartReport } from "../disk/start_report.ts";
import { RecordingLog } from "../../../tests/support/recording_log.ts";
import { MemoryFiles } from "../../../tests/support/virtual/memory_files.ts";
import { Wal } from "../log/mod.ts";
import { refuseStandaloneStore } from "./standalone_store.ts";
import { refuseCorruptStore, repairStore } from "./store_repair.ts";

for (
  const [what, trailingLogs, kept, done] of [
    ["the log from its beginning", 1000, 30, /applied again from its beginning on/],
    ["the log after an older snapshot", 14, 30, /applied again from snapshot \d+ on/],
    ["nothing", 0, 0, /what the store lacks, it is lost: channel "m": messages 1 to \d+$/m],
  ] as const
) {
  Deno.test(`a single node whose store was reverted repairs it from ${what}`, async () => {
    const cluster = new TestCluster(90);
    const options = { bootstrap: true, snapshotEntries: 8, trailingLogs, logSnapshots: 3 };
    const alone = cluster.add("a", options);
    await cluster.untilLeader();
    for (let i = 0; i < 30; i++) await cluster.done(alone.propose(`m${i}`));
    await cluster.clock.advance(500);
    const before = alone.replica.messages.slice();
    const index = alone.journal.status().snapshotIndex;
    alone.kill();
    const back = cluster.restart(alone, options);
    back.replica.isCareful = true;
    // What an older backup of the store held.
    back.replica.messages = kept === 0 ? [] : before.slice(0, trailingLogs === 1000 ? 0 : index - 10);
    await cluster.untilLeader(60_000);
    assert.match(back.lines.join("\n"), /disagreed: the store lacks messages that snapshot \d+ names/);
    assert.match(back.lines.join("\n"), done);
    assert.equal(back.replica.applied.length, 30);
    if (kept > 0) assert.deepEqual(back.replica.messages, before);
    await cluster.done(back.propose("after"));
  });
}

/** The directory of node a, whose log is empty. */
function directoryOf(...founders: string[]) {
  const wal = new Wal(new MemoryFiles(), "/log", { identity: new Uint8Array(16) });
  return { member: { nodeId: "a", founders }, wal, report: new StartReport(), chooseSnapshot() {} };
}

Deno.test("corrupt data is set aside if that loses nothing, and otherwise stays or refuses the start", () => {
  const refusal = new Error("unusable");
  const repair = (founders: string[], fields: object) => {
    const [directory, log] = [directoryOf(...founders), new RecordingLog()];
    repairStore(directory as never, { damages: [{ text: "corrupt", setAside: () => "moved", ...fields }] } as never);
    directory.report.tell(log);
    assert.equal(log.lines[1], "WRN   disagreed: corrupt");
    return [log.lines[2]!.replace("INF   done: ", ""), ...directory.report.losses];
  };
  for (const fields of [{}, { refusal }]) {
    assert.deepEqual([repair(["a", "b"], fields), repair([], fields)], [["moved"], ["moved"]]);
    assert.deepEqual(repair(["a"], { ...fields, harmless: true }), ["moved"]);
  }
  assert.deepEqual(repair(["a"], {}), ["that is left as it is: no other node holds more", "corrupt"]);
  assert.throws(() => repair(["a"], { refusal }), /unusable/);
});

Deno.test("offline, only harmless corruption is set aside", () => {
  const moved: boolean[] = [];
  const damages = [true, false].map((harmless) => ({ harmless, setAside: () => moved.push(harmless) }));
  refuseCorruptStore({ damages } as never);
  assert.deepEqual(moved, [true]);
});

Deno.test("only the sole member may keep the messages that it has stored in standalone mode", () => {
  refuseStandaloneStore(directoryOf("a") as never);
  assert.throws(() => refuseStandaloneStore(directoryOf("a", "b") as never), /-cluster_force_members a, then start/);
});
