import assert from "node:assert/strict";
import { DEFAULT_LIMITS } from "./core/mod.ts";
import { checkOptions, type RaftOptions } from "./raft_options.ts";

const MIB = 1024 * 1024;

function check(options: Partial<RaftOptions>) {
  return checkOptions({ clusterId: "test", nodeId: "a", store: { recovered: false, nodeId: "" }, ...options });
}

Deno.test("the cluster options have defaults", () => {
  assert.deepEqual(checkOptions({ clusterId: "test", store: { recovered: false, nodeId: "" } }), {
    ...{ clusterId: "test", nodeId: "", store: { recovered: false, nodeId: "", identity: "" } },
    ...{ bootstrap: false, peers: [], leastNodes: 0, logPath: "", ownLogPath: "", sync: true },
    ...{ heartbeatTimeout: 1000, electionTimeout: 1000, leaseTimeout: 800, commitTimeout: 100 },
    ...{ logCacheSize: 512, logSnapshots: 2, snapshotEntries: 8192, snapshotBytes: 64 * MIB, trailingBytes: 32 * MIB },
    ...{ segmentBytes: 8 * MIB, limits: DEFAULT_LIMITS, reserveBytes: 16 * MIB, warnings: [] },
    ...{ allowAddRemoveNode: false, proceedOnRestoreFailure: false, raftLogging: false, statusPage: "", secret: "" },
    ...{ links: true, linksListen: { host: "", port: 0 }, seal: undefined, predecessors: undefined, machineBoot: "" },
  });
  assert.equal(check({ trailingLogs: 20_480 }).trailingBytes, 64 * MIB);
  assert.equal(check({ trailingLogs: 0 }).trailingBytes, 32 * MIB);
});

Deno.test("a timeout that is not given follows those that are", () => {
  const timeouts = (options: Partial<RaftOptions>) => {
    const { heartbeatTimeout, electionTimeout, leaseTimeout, commitTimeout } = check(options);
    return [heartbeatTimeout, electionTimeout, leaseTimeout, commitTimeout];
  };
  assert.deepEqual(timeouts({ heartbeatTimeout: 0, electionTimeout: 0, commitTimeout: 0 }), [1000, 1000, 800, 100]);
  assert.deepEqual(timeouts({ heartbeatTimeout: 3000 }), [3000, 3000, 800, 100]);
  assert.deepEqual(timeouts({ electionTimeout: 3000 }), [1000, 3000, 800, 100]);
  assert.deepEqual(timeouts({ electionTimeout: 5, commitTimeout: 1 }), [5, 5, 5, 1]);
});

Deno.test("each cluster option is accepted at its limit and refused beyond it", () => {
  check({ logSnapshots: 1, logCacheSize: 0, secret: "s".repeat(16), segmentBytes: 256, limits: { applyBytes: 1 } });
  check({ store: { recovered: true, nodeId: "", unknown: true } });
  const long = "n".repeat(1001);
  const cases: [Partial<RaftOptions>, RegExp][] = [
    [{ logSnapshots: 0 }, /at least one snapshot/],
    [{ trailingLogs: -1 }, /trailing logs cannot be negative: -1/],
    [{ logCacheSize: -1 }, /cache size cannot be negative: -1/],
    [{ secret: "s".repeat(15) }, /too short \(15 characters\)/],
    [{ segmentBytes: 255 }, /segment of 255 bytes is too small/],
    [{ segmentBytes: 300.5 }, /segment of 300.5 bytes/],
    [{ limits: { applyBytes: 0 } }, /limit applyBytes is 0/],
    [{ limits: { applyBytes: 1.5 } }, /limit applyBytes is 1.5/],
    [{ heartbeatTimeout: 4 }, /HeartbeatTimeout is too low/],
    [{ heartbeatTimeout: 5, electionTimeout: 4 }, /ElectionTimeout is too low/],
    [{ commitTimeout: 0.5 }, /CommitTimeout is too low/],
    [{ leaseTimeout: 4 }, /LeaderLeaseTimeout is too low/],
    [{ leaseTimeout: 1001 }, /\(1.001s\) cannot be larger than heartbeat timeout \(1s\)/],
    [{ heartbeatTimeout: 1000, electionTimeout: 999 }, /\(999ms\) must be equal or greater than .* \(1s\)/],
    [{ store: { recovered: true, nodeId: "" } }, /not previously clustered/],
    [{ nodeId: long }, /cluster node ID "n{32}…" is too long/],
    [{ peers: [long] }, /cluster peer "n{32}…" is too long/],
    [{ peers: ["b", ""] }, /empty ID in configuration: "b" ""$/],
    [{ peers: ["b", "c", "b"] }, /duplicate ID in configuration: b$/],
    [{ nodeId: "", peers: ["b"] }, /without a cluster node ID/],
  ];
  for (const [options, refusal] of cases) assert.throws(() => check(options), refusal);
});

Deno.test("the store's node id wins, and doubtful peer lists are warned of", () => {
  const store = { recovered: true, nodeId: "z" };
  const { nodeId, warnings } = check({ store });
  assert.deepEqual([nodeId, warnings], ["z", ['Cluster node ID "a" is ignored: the store knows this node as "z"']]);
  for (const nodeId of ["", "z"]) assert.deepEqual(check({ store, nodeId }).warnings, []);
  assert.deepEqual(check({ peers: ["c", "a", "b"] }).peers, ["b", "c"]);
  assert.match(check({ peers: ["b,c"] }).warnings.join(), /^Peer name contains ','/);
  assert.match(check({ peers: ["a"] }).warnings.join(), /^the cluster peers name only this node, "a"/);
  assert.deepEqual([...check({ peers: ["a"], bootstrap: true }).warnings, ...check({ peers: ["b"] }).warnings], []);
});
