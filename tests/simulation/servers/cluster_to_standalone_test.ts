/** A cluster node that starts standalone moves its whole log into its store, however it is interrupted. */
import assert from "node:assert/strict";
import { readServer } from "../../../src/commands/read_server.ts";
import { parseCommandLine } from "../../../src/config/with_files.ts";
import { silentLog } from "../../../src/ports/log.ts";
import type { System } from "../../../src/compose/registry.ts";
import { openFileStore } from "../../../src/store/mod.ts";
import { type MemoryFiles, randomSurvival } from "../../support/virtual/memory_files.ts";
import { SeededRandom } from "../../support/seeded_random.ts";
import { VirtualClock } from "../../support/virtual/virtual_clock.ts";
import { Harness } from "./harness.ts";
import { CLUSTER } from "./simulated_node.ts";

/** Returns what a standalone server recovers from a node's disk, without serving clients. */
async function alone(files: MemoryFiles) {
  const parsed = parseCommandLine(
    ["-cid", CLUSTER, "-store", "file", "-dir", "/store", "-cluster_log_path", "/raft"],
    { read: () => "", env: () => undefined },
  );
  assert.equal(parsed.kind, "run");
  const ports = { clock: new VirtualClock(), random: new SeededRandom(1), files, log: silentLog, natsLog: silentLog };
  const { state, node } = await readServer(parsed.options, ports as unknown as System);
  assert.equal(node, undefined, "it runs as a standalone server");
  return {
    clients: state.clients.map(({ id }) => id),
    channels: state.channels.map(({ name, last, subscriptions }) => ({
      name,
      last,
      subscriptions: subscriptions.map(({ state: { durableName, lastSent }, pending }) => [
        durableName,
        lastSent,
        pending.length,
      ]),
    })),
  };
}

/** Returns the disk of a leader that was killed right after its last acknowledgement. */
async function killedLeader(): Promise<MemoryFiles> {
  const sim = await Harness.start();
  try {
    await sim.connect("me");
    for (let i = 0; i < 70; i++) assert.equal(await sim.publish("me", "foo", `message ${i}`), "");
    const subscription = await sim.subscribe("me", "foo", { durableName: "d", startPosition: 4, maxInFlight: 5 });
    await sim.received(subscription, 5);
    await sim.pass(2_000);
    const leader = await sim.leader();
    for (let i = 0; i < 30; i++) assert.equal(await sim.publish("me", "foo", `last ${i}`), "");
    assert.equal(await sim.publish("me", "bar", "the first and only one"), "");
    return leader.files.afterKill();
  } finally {
    sim.stop();
  }
}

Deno.test("a killed node converts to standalone with all its data, however often that is interrupted", async () => {
  const disk = await killedLeader();
  const store = openFileStore({ directory: "/store" }, {
    files: disk.afterKill(),
    clock: new VirtualClock(),
    random: new SeededRandom(1),
    log: silentLog,
  });
  const { channels } = (await store.recover())!;
  assert.ok(channels.get("foo")!.store.messages.last < 100, "the store lacks the newest");
  let calls = 0;
  const counted = disk.afterKill();
  counted.onCall = () => void calls++;
  const whole = await alone(counted);
  assert.deepEqual(whole.clients, ["me"]);
  assert.deepEqual(whole.channels.map(({ name, last }) => [name, last]), [["bar", 1], ["foo", 100]]);
  assert.deepEqual(whole.channels[1]!.subscriptions.map(([durable]) => durable), ["d"]);
  assert.deepEqual(await alone(counted.afterKill()), whole, "the second start finds it as it is");
  const random = new SeededRandom(3);
  for (let end = 1; end <= calls; end += random.between(1, 4)) {
    const files = disk.afterKill();
    files.settle();
    let call = 0;
    let left: MemoryFiles | undefined;
    files.onCall = () => {
      if (++call !== end) return;
      left = random.chance(0.5) ? files.afterKill() : files.afterCrash(randomSurvival(random));
      files.switchOff();
    };
    await alone(files).catch(() => {});
    assert.deepEqual(await alone(left!), whole, `interrupted at call ${end} of ${calls}`);
  }
});
