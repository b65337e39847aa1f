/**
 * Directories that are written for a Go server round-trip through the reader, which is verified against the Go server's
 * own files.
 */
import assert from "node:assert/strict";
import {
  clientsAsTold,
  goClusterInMemory,
  goClusterNames,
  readGoCluster,
  subscriptionsAsTold,
} from "../../../tests/support/store/go_cluster_fixtures.ts";
import { MemoryFiles } from "../../../tests/support/virtual/memory_files.ts";
import { BoltFile } from "./bolt_file.ts";
import { boltDatabase } from "./bolt_writer.ts";
import { goPredecessors, readNodePast, writeGoNode } from "./mod.ts";

for (const name of goClusterNames().filter((each) => each !== "encrypted")) {
  Deno.test(`${name}: written and read again it is the same`, () => {
    const files = goClusterInMemory(name);
    const node = Object.values(readGoCluster(name).nodes)[0]!;
    const path = `/data/${node.raft_dir}`;
    const { state, last, term, members } = goPredecessors(files, {}).open(path)!;
    writeGoNode(files, "/back/test-cluster", { clusterId: "test-cluster", members, term, last, state }, 1);
    const before = readNodePast(files, path);
    const after = readNodePast(files, "/back/test-cluster");
    assert.deepEqual(clientsAsTold(after.state), clientsAsTold(before.state));
    assert.deepEqual([...after.state.channels.keys()], [...before.state.channels.keys()]);
    for (const [channel, { last: end, nextSubscriptionId }] of before.state.channels) {
      const found = after.state.channels.get(channel)!;
      assert.deepEqual([found.last, found.nextSubscriptionId], [end, nextSubscriptionId]);
      assert.deepEqual(subscriptionsAsTold(found), subscriptionsAsTold(before.state.channels.get(channel)!));
    }
    assert.deepEqual([after.last, after.members.map(({ id }) => id)], [before.last, members]);
  });
}

Deno.test("a bucket with thousands of names round-trips", () => {
  const text = new TextEncoder();
  const entries = Array.from({ length: 3000 }, (_, i) => [text.encode(`channel.${i}`), text.encode(`${i}`)] as const);
  const files = new MemoryFiles();
  const file = files.open("db", { mode: "new" });
  file.writeAt(boltDatabase(new Map([["channels", entries], ["logs", []]])), 0);
  const bolt = new BoltFile(file);
  const found: string[] = [];
  bolt.read(bolt.buckets().get("channels")!, (key, value) => {
    found.push(`${new TextDecoder().decode(key)}=${new TextDecoder().decode(value)}`);
    return true;
  });
  assert.deepEqual(
    found,
    entries.map((_, i) => i).sort((a, b) => `${a}` < `${b}` ? -1 : 1).map((i) => `channel.${i}=${i}`),
  );
});
