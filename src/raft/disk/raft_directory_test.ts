/** What a node finds in its Raft directory, and what it refuses before it modifies anything. */
import assert from "node:assert/strict";
import { goPredecessors } from "../../interop/go_cluster/mod.ts";
import { MemoryFiles } from "../../../tests/support/virtual/memory_files.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { Place } from "../../../tests/support/store/store_place.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { silentLog } from "../../ports/log.ts";
import { openRaftJournal, type RaftOptions } from "../mod.ts";
import { checkOptions } from "../raft_options.ts";
import { RaftDirectory } from "./raft_directory.ts";

const blank = { recovered: false, nodeId: "" };

function open(options: Partial<RaftOptions>, files = new MemoryFiles()) {
  return openRaftJournal({ clusterId: "test", store: blank, nodeId: "a", ...options }, {
    openBus: () => Promise.reject(new Error("no network in this test")),
    files,
    clock: new VirtualClock(),
    random: new SeededRandom(1),
    log: silentLog,
    onFatal() {},
  });
}

Deno.test("bad options are refused before anything is written", () => {
  const cases: [Partial<RaftOptions>, string][] = [
    [{ peers: ["b", "b"] }, "found duplicate ID in configuration: b"],
    [{ peers: ["b", ""] }, 'empty ID in configuration: "b" ""'],
    [
      { peers: ["b", "c".repeat(1_001)] },
      `cluster peer "${"c".repeat(32)}…" is too long: give it 1000 bytes at most`,
    ],
    [{ logSnapshots: 0 }, "must retain at least one snapshot"],
    [{ segmentBytes: 100 }, "cluster log segment of 100 bytes is too small: give at least 256"],
    [{ segmentBytes: 0.5 }, "cluster log segment of 0.5 bytes is too small: give at least 256"],
    [{ limits: { cacheBytes: 0 } }, "cluster limit cacheBytes is 0: a whole number above 0 is needed"],
    [{ trailingLogs: -1 }, "cluster trailing logs cannot be negative: -1"],
    [{ heartbeatTimeout: 1 }, "HeartbeatTimeout is too low"],
    [
      { heartbeatTimeout: 5000, electionTimeout: 2000 },
      "ElectionTimeout (2s) must be equal or greater than Heartbeat Timeout (5s)",
    ],
    [
      { heartbeatTimeout: 2000, electionTimeout: 2000, leaseTimeout: 5000 },
      "LeaderLeaseTimeout (5s) cannot be larger than heartbeat timeout (2s)",
    ],
    [
      { nodeId: "", peers: ["b"] },
      "cluster peers are given without a cluster node ID: no node of that list would ever be this one",
    ],
    [
      { store: { recovered: true, nodeId: "" } },
      "stan: cannot restart server in clustered mode if it was not previously clustered",
    ],
    [
      { store: { recovered: true, nodeId: "a" }, logPath: "raft" },
      'streaming state was recovered but cluster log path "raft" is empty. Give the log path that this node had. ' +
      "Only if that log is lost, move the store away: the node then joins its cluster again and gets everything from the others.",
    ],
    [
      { store: { recovered: true, nodeId: "a" }, ownLogPath: "store/.raft" },
      'streaming state was recovered but cluster log path "store/.raft" is empty. Give the log path that this ' +
      "node had. If it had none, a Go server kept the log in test/a below the folder that it was started in: start this " +
      "one there, too, or name that place with -cluster_log_path. Only if that log is lost, move the store away: the " +
      "node then joins its cluster again and gets everything from the others.",
    ],
  ];
  for (const [options, text] of cases) {
    const files = new MemoryFiles();
    assert.throws(() => open(options, files), { name: "StartFailed", message: text });
    assert.deepEqual(files.list("."), [], text);
  }
});

Deno.test("a start with a bad timeout leaves nothing that blocks a corrected start", () => {
  const files = new MemoryFiles();
  assert.throws(() => open({ leaseTimeout: 9000, heartbeatTimeout: 2000 }, files));
  assert.equal(open({}, files).nodeId, "a");
});

Deno.test("the recovered node id wins over the flag", () => {
  const files = new MemoryFiles();
  open({ logPath: "/raft" }, files);
  const again = open({ nodeId: "x", store: { recovered: true, nodeId: "a" }, logPath: "/raft" }, files.afterKill());
  assert.equal(again.nodeId, "a");
});

Deno.test("without a log path the log is kept with the store, unless one exists in the Go server's location", () => {
  const own = { ownLogPath: "store/.raft" };
  const recovered = { store: { recovered: true, nodeId: "a" } };
  const files = new MemoryFiles();
  assert.equal(open(own, files).logPath, "store/.raft");
  assert.ok(files.exists("store/.raft/test/member"));
  assert.ok(!files.exists("test"));
  // The log is found from any working directory, even without the store's record.
  assert.equal(open({ ...own, ...recovered, nodeId: "" }, files.afterKill()).logPath, "store/.raft");
  assert.equal(open({ ...own, nodeId: "" }, files.afterKill()).nodeId, "a");

  const old = new MemoryFiles();
  assert.equal(open({}, old).logPath, "test/a");
  const upgraded = old.afterKill();
  assert.equal(open({ ...own, ...recovered, nodeId: "" }, upgraded).logPath, "test/a");
  assert.ok(!upgraded.exists("store"));
  const other = open({ ...own, nodeId: "b" }, upgraded);
  assert.equal(other.logPath, "store/.raft");
  // The node's own log takes precedence: one in the working directory may belong to another cluster of the same name.
  const both = files.afterKill();
  open({}, both);
  assert.equal(open({ ...own, ...recovered }, both.afterKill()).logPath, "store/.raft");
});

Deno.test("a Go node's log is found in its usual place, too", () => {
  const files = new MemoryFiles();
  files.makeDirectory("test/a/test");
  files.open("test/a/test/raft.log", { mode: "new" }).close();
  const recovered = { store: { recovered: true, nodeId: "a" } };
  const options = { ownLogPath: "store/.raft", ...recovered, predecessors: goPredecessors(files, {}) };
  assert.throws(
    () => open(options, files),
    /test\/a\/test\/raft\.log cannot be read at offset 0: it has no valid meta/,
  );
  assert.ok(!files.exists("store"));
});

Deno.test("a recovered store is refused where neither place holds a log", () => {
  const store = { recovered: true, nodeId: "a" };
  assert.throws(
    () => open({ ownLogPath: "store/.raft", store }),
    /^StartFailed: streaming state was recovered but cluster log path "store\/\.raft" is empty\./,
  );
});

Deno.test("the store is gone and no id is given: it comes from the Raft directory", () => {
  const files = new MemoryFiles();
  open({ logPath: "/raft" }, files);
  assert.equal(open({ nodeId: "", logPath: "/raft" }, files.afterKill()).nodeId, "a");
  assert.throws(() => open({ nodeId: "b", logPath: "/raft" }, files.afterKill()), /"b" does not match "a"/);
});

Deno.test("a directory of another cluster is refused", () => {
  const files = new MemoryFiles();
  open({ logPath: "/raft" }, files);
  files.rename("/raft/test", "/raft/other");
  assert.throws(() => open({ clusterId: "other", logPath: "/raft" }, files.afterKill()), {
    message: 'cluster ID "other" does not match recovered value of "test"',
  });
});

Deno.test("a second process on the same directory is refused", () => {
  const files = new MemoryFiles();
  open({ logPath: "/raft" }, files);
  assert.throws(() => open({ logPath: "/raft" }, files), /in use by another process/);
});

Deno.test("a Go node's log that cannot be read is refused, and stays as it is", () => {
  const files = new MemoryFiles();
  files.makeDirectory("/raft/test");
  files.open("/raft/test/raft.log", { mode: "new" }).close();
  assert.throws(
    () => open({ logPath: "/raft", predecessors: goPredecessors(files, {}) }, files),
    /raft\.log cannot be read at offset 0: it has no valid meta page\. Move this node's store directory/,
  );
  assert.deepEqual(files.list("/raft/test").map((entry) => entry.name), ["raft.log"]);
});

Deno.test("a closed directory has no open file, and can be opened again", () => {
  const place = new Place();
  const open = place.watchOpen();
  for (let starts = 0; starts < 2; starts++) {
    const options = checkOptions({ clusterId: "test", store: blank, nodeId: "a" });
    const directory = new RaftDirectory(place.files, place.random, options);
    directory.wal.mark(0);
    directory.wal.syncNow();
    assert.ok(directory.vote.state.term === 0 && open().length > 0);
    directory.close();
    assert.deepEqual(open(), []);
  }
});
