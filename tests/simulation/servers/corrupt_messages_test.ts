/** Corrupt messages in a cluster: subscribers do not notice, and the node repairs them. */
import assert from "node:assert/strict";
import { MemoryFiles } from "../../support/virtual/memory_files.ts";
import { readFile, writeFile } from "../../support/store/store_fixtures.ts";
import { Harness, stored } from "./harness.ts";
import type { SimulatedNode } from "./simulated_node.ts";

const COUNT = 60;
const DATA = "/store/foo/msgs.1.dat";

/** Returns three cleanly stopped nodes that hold messages 1 to 60. */
async function stopped(store = {}): Promise<{ sim: Harness; disks: Map<string, MemoryFiles>; texts: string[] }> {
  const sim = await Harness.start({}, 1, { store });
  await sim.connect("me");
  for (let i = 1; i <= COUNT; i++) assert.equal(await sim.publish("me", "foo", `message ${i};`), "");
  const texts = await sim.converged((node) => stored(node));
  await sim.pass(500);
  const nodes = [...sim.nodes.values()];
  let open = nodes.length;
  for (const node of nodes) void node.server!.stop().then(() => open--);
  await sim.clock.until(() => open === 0, 10_000, "the stops");
  const disks = new Map(nodes.map((node) => [node.name, node.files.afterKill()]));
  for (const node of nodes) node.kill();
  return { sim, disks, texts };
}

/** Flips a bit in each of these messages. */
function spoil(files: MemoryFiles, sequences: readonly number[]): void {
  const bytes = readFile(files, DATA).slice();
  const text = new TextDecoder("latin1").decode(bytes);
  for (const sequence of sequences) bytes[text.indexOf(`message ${sequence};`)]! ^= 2;
  writeFile(files, DATA, bytes);
}

/** Reads a node's store message by message. */
function readable(node: SimulatedNode): string[] {
  try {
    return stored(node);
  } catch {
    return [];
  }
}

async function received(sim: Harness, count: number): Promise<number[]> {
  const subscription = await sim.subscribe("me", "foo", { maxInFlight: 1 });
  return (await sim.received(subscription, count)).map(({ sequence }) => sequence);
}

const ALL = Array.from({ length: COUNT }, (_, i) => i + 1);

Deno.test("a leader repairs corrupt messages from its peers, and subscribers get all in order", async () => {
  const { sim, disks, texts } = await stopped();
  try {
    const damaged = { a: [5, 6, 30], b: [7, 30], c: [8] };
    for (const [name, files] of disks) {
      spoil(files, damaged[name as keyof typeof damaged]);
      sim.begin(name, files);
    }
    await sim.leader();
    assert.deepEqual(await received(sim, COUNT), ALL);
    const leader = await sim.leader();
    assert.deepEqual(readable(leader), texts);
    assert.deepEqual(leader.server!.losses, []);
    assert.match(
      leader.log.lines.join("\n"),
      /channel "foo": message.* cannot be read: .* offset \d+\)\. Another node has it/,
    );
    const next = await sim.failOver();
    assert.deepEqual(await received(sim, COUNT), ALL);
    assert.deepEqual(readable(next), texts);
  } finally {
    sim.stop();
  }
});

Deno.test("a message that is corrupt on all nodes is lost: subscribers get the rest, and each node reports it", async () => {
  const { sim, disks } = await stopped();
  try {
    const nodes = [...disks].map(([name, files]) => (spoil(files, [9, 10]), sim.begin(name, files)));
    const leader = await sim.leader();
    const left = ALL.filter((sequence) => sequence !== 9 && sequence !== 10);
    assert.deepEqual(await received(sim, COUNT - 2), left);
    assert.match(leader.server!.losses.join("\n"), /^channel "foo": messages 9 to 10 cannot be read: .*msgs\.1\.dat/);
    assert.match(leader.log.lines.join("\n"), /messages? 9 .*cannot be read.*Subscribers get all others/);
    // A node that is down may have the messages, so each node has to learn of the loss while all are up.
    await sim.clock.advance(15_000);
    for (const node of nodes) assert.match(node.server!.losses.join("\n"), /messages 9 to 10 cannot be read/);
    await sim.failOver();
    assert.deepEqual(await received(sim, COUNT - 2), left);
  } finally {
    sim.stop();
  }
});

Deno.test("a new node gets everything, whichever messages its peers cannot read", async () => {
  const { sim, disks, texts } = await stopped();
  try {
    spoil(disks.get("a")!, [1, 12, 60]);
    spoil(disks.get("b")!, [2, 13, 59]);
    sim.begin("a", disks.get("a")!);
    sim.begin("b", disks.get("b")!);
    await sim.leader();
    const fresh = sim.begin("c", new MemoryFiles());
    await sim.clock.until(() => readable(fresh).length === COUNT, 60_000, "the messages");
    assert.deepEqual(readable(fresh), texts);
  } finally {
    sim.stop();
  }
});
