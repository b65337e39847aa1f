/** The nodes of a Go cluster, each running this server on its disk in virtual time, and the expected result. */
import assert from "node:assert/strict";
import { goPredecessors } from "../../../src/interop/go_cluster/mod.ts";
import type { Subscription } from "../../../src/streaming/mod.ts";
import {
  goClusterInMemory,
  type GoFixture,
  type GoSubscription,
  readGoCluster,
} from "../../support/store/go_cluster_fixtures.ts";
import { MemoryNet } from "../../support/virtual/memory_bus.ts";
import { MemoryFiles, randomSurvival } from "../../support/virtual/memory_files.ts";
import { SeededRandom } from "../../support/seeded_random.ts";
import { readFile, writeFile } from "../../support/store/store_fixtures.ts";
import { VirtualClock } from "../../support/virtual/virtual_clock.ts";
import { SimulatedNode } from "./simulated_node.ts";

/** A cluster of the fixture's nodes, each with its own disk. */
export class TakeoverSimulation {
  readonly clock = new VirtualClock();
  readonly net = new MemoryNet(this.clock);
  readonly random: SeededRandom;
  readonly nodes = new Map<string, SimulatedNode>();
  readonly disks: Map<string, MemoryFiles>;
  readonly fixture: GoFixture;
  powerLosses = 0;

  constructor(name: string, seed: number) {
    this.random = new SeededRandom(seed);
    this.fixture = readGoCluster(name);
    this.disks = disksOf(name);
  }

  note(): void {}

  start(...names: string[]): void {
    for (const name of names.length > 0 ? names : this.disks.keys()) {
      const files = this.disks.get(name)!;
      const peers = [...this.disks.keys()].filter((other) => other !== name);
      const raft = { predecessors: goPredecessors(files, {}), bootstrap: peers.length === 0 };
      const clusterId = this.fixture.cluster_id;
      const { powerLosses } = this;
      const node = new SimulatedNode(this, name, files, peers, {}, undefined, { clusterId, raft });
      this.nodes.set(name, node);
      // Power failed while the node was starting.
      if (this.powerLosses > powerLosses) return node.kill();
    }
  }

  /** Stops all processes, as a power loss on all machines does. */
  losePower(): void {
    this.powerLosses++;
    const survival = randomSurvival(this.random);
    for (const [name, files] of this.disks) this.disks.set(name, files.afterCrash(survival));
    this.stop();
  }

  stop(): void {
    for (const node of this.nodes.values()) if (node.alive) node.kill();
  }

  async leader(): Promise<SimulatedNode> {
    const ready = () =>
      [...this.nodes.values()].find((node) => node.serving && node.log.lines.includes("INF Streaming Server is ready"));
    try {
      await this.clock.until(() => ready() !== undefined, 60_000, "a leader");
    } catch (cause) {
      throw new Error(
        [...this.nodes.values()].flatMap(({ name, log }) => [`--- ${name}`, ...log.lines.slice(-12)]).join("\n"),
        { cause },
      );
    }
    return ready()!;
  }

  /** Waits until all nodes have the state and none needs the Go files. */
  async settled(): Promise<void> {
    const isSettled = (node: SimulatedNode) =>
      !node.files.exists("/raft/test-cluster/raft.log") && node.server!.machine.state.channels.size > 0;
    await this.clock.until(() => [...this.nodes.values()].every(isSettled), 60_000, "all nodes to take it over");
  }
}

function disksOf(name: string): Map<string, MemoryFiles> {
  const all = goClusterInMemory(name);
  return new Map(
    Object.values(readGoCluster(name).nodes).map(({ node_id, store_dir, raft_dir }) => {
      const files = new MemoryFiles();
      for (const [from, to] of [[store_dir, "/store"], [raft_dir, "/raft/test-cluster"]] as const) {
        for (const { path } of all.tree(`/data/${from}`)) {
          const target = to + path.slice(`/data/${from}`.length);
          files.makeDirectory(target.slice(0, target.lastIndexOf("/")));
          writeFile(files, target, readFile(all, path));
        }
      }
      files.settle();
      return [node_id, files];
    }),
  );
}

/**
 * Asserts the state that the Go server recovers. Deliveries may have advanced, but no acked message is pending again.
 */
export function assertTakenOver(node: SimulatedNode, { recovered }: GoFixture): void {
  const { state } = node.server!.machine;
  assert.deepEqual([...state.clients.keys()].sort(), recovered.clients.map(({ id }) => id).sort());
  assert.deepEqual([...state.channels.keys()].sort(), Object.keys(recovered.channels).sort());
  for (const [name, expected] of Object.entries(recovered.channels)) {
    const channel = state.channels.get(name)!;
    const { messages } = node.server!.recorder.channels.get(name)!;
    assert.deepEqual(
      [channel.last, messages.first, messages.last],
      [expected.last, expected.first, expected.last],
      name,
    );
    for (const each of expected.subscriptions ?? []) {
      const found = [...channel.subscriptions.values()].find(({ ackInbox }) => ackInbox === each.ack_inbox);
      assert.ok(found !== undefined, `${name}: ${each.ack_inbox}`);
      assertPending(found, each);
    }
  }
}

function assertPending(found: Subscription, { pending, last_sent, group_last_sent = last_sent }: GoSubscription): void {
  const known = [...found.pending.keys()].filter((sequence) => sequence <= group_last_sent).sort((a, b) => a - b);
  assert.deepEqual(known, [...pending]);
  assert.ok((found.group?.lastSent ?? found.lastSent) >= group_last_sent);
}
