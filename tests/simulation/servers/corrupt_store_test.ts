/** A node's corrupt or lost message files are quarantined, reported, and fetched again from its peers. */
import assert from "node:assert/strict";
import { DEFAULT_LIMITS } from "../../../src/protocol/limits.ts";
import type { MemoryFiles } from "../../support/virtual/memory_files.ts";
import { Harness, stored } from "./harness.ts";
import type { SimulatedNode } from "./simulated_node.ts";

const FOO = "/store/foo";

function test(name: string, run: (sim: Harness) => Promise<void>, maxMessages = 0): void {
  Deno.test(name, async () => {
    const limits = { maxChannels: 0, channels: [{ ...DEFAULT_LIMITS.channels[0]!, maxMessages }] };
    const sim = await Harness.start({ limits }, 1, { store: { sliceMaxMessages: 20 } });
    try {
      await sim.connect("me");
      await run(sim);
    } finally {
      sim.stop();
    }
  });
}

async function publish(sim: Harness, count: number, channel = "foo"): Promise<void> {
  for (let i = 0; i < count; i++) assert.equal(await sim.publish("me", channel, `message ${i}`), "");
}

/** Stops a node cleanly, so that its files end with their last message, then changes its disk and restarts it. */
async function restartWith(
  sim: Harness,
  node: SimulatedNode,
  change: (files: MemoryFiles) => void,
): Promise<SimulatedNode> {
  let isStopped = false;
  void node.server!.stop().then(() => isStopped = true);
  await sim.clock.until(() => isStopped, 10_000, "the stop");
  node.kill();
  const files = node.files.afterKill();
  change(files);
  return sim.begin(node.name, files);
}

function tells(node: SimulatedNode, text: RegExp): void {
  assert.match(node.log.lines.join("\n"), text);
}

/** Returns the alarms that monitoring still shows. */
function alarmsOf(node: SimulatedNode): string {
  return node.journal!.status().alarms.join("\n");
}

function sequencesOf(node: SimulatedNode): number[] {
  return stored(node).map((line) => parseInt(line));
}

/** Makes a whole slice unusable. */
function ruin(files: MemoryFiles, slice: number): void {
  files.open(`${FOO}/msgs.${slice}.dat`, { mode: "empty" }).close();
}

/** Corrupts the last message of a slice, which every start checks. */
function spoil(files: MemoryFiles, slice: number): void {
  const path = `${FOO}/msgs.${slice}.dat`;
  const file = files.open(path, { mode: "existing" });
  file.writeAt(Uint8Array.of(0x55), file.size() - 12);
  file.close();
}

function remove(files: MemoryFiles, slice: number): void {
  for (const end of ["dat", "idx"]) files.remove(`${FOO}/msgs.${slice}.${end}`);
}

const DAMAGES: [what: string, damage: (files: MemoryFiles) => void, says: RegExp, kept: RegExp][] = [
  [
    "the last message of the first slice is corrupt",
    (files) => spoil(files, 1),
    /ERR channel "foo": message 20 cannot be read: corrupted data, expected crc .* \(file "\/store\/foo\/msgs\.1\.dat", offset \d+\)/,
    /INF channel "foo": message 20 can be read again, as other nodes have it/,
  ],
  [
    "the last message of a slice in the middle is corrupt",
    (files) => spoil(files, 4),
    /ERR channel "foo": message 80 cannot be read: corrupted data.* \(file "\/store\/foo\/msgs\.4\.dat", offset \d+\)/,
    /INF channel "foo": message 80 can be read again, as other nodes have it/,
  ],
  [
    "a file is empty",
    (files) => files.open(`${FOO}/msgs.2.dat`, { mode: "empty" }).close(),
    /disagreed: channel "foo": unable to recover message store .*unable to verify file version: EOF/,
    /done: messages 1 to 20 of channel "foo" could be kept/,
  ],
  [
    "a file has a name that none has",
    (files) => files.open(`${FOO}/msgs.x.dat`, { mode: "empty" }).close(),
    /disagreed: channel "foo": unable to recover .*message log has an invalid name: msgs\.x\.dat/,
    /done: messages 1 to 150 of channel "foo" could be kept/,
  ],
  [
    "the first two slices are lost",
    (files) => [1, 2].forEach((slice) => remove(files, slice)),
    /disagreed: channel "foo": messages 1 to 40 are missing before file "\/store\/foo\/msgs\.3\.dat"/,
    /done: nothing of channel "foo" could be kept/,
  ],
  [
    "a slice in the middle is lost",
    (files) => remove(files, 3),
    /disagreed: channel "foo": messages 41 to 60 are missing in \/store\/foo/,
    /done: messages 1 to 40 of channel "foo" could be kept/,
  ],
  [
    "the newest slices are lost, of which the log holds some",
    (files) => [6, 7, 8].forEach((slice) => remove(files, slice)),
    /disagreed: the store lacks messages that snapshot \d+ names: channel "foo": messages 101 to \d+/,
    /done: what the store lacks is fetched from other nodes before this one may lead/,
  ],
  [
    "a data file is lost, and its index is not",
    (files) => files.remove(`${FOO}/msgs.3.dat`),
    /disagreed: channel "foo": messages 41 to 60 are missing/,
    /done: messages 1 to 40 of channel "foo" could be kept/,
  ],
  [
    "the folder of a channel is lost",
    (files) => files.removeTree(FOO),
    /disagreed: the store lacks messages that snapshot \d+ names: channel "foo": messages 1 to \d+/,
    /done: what the store lacks is fetched from other nodes before this one may lead/,
  ],
  [
    "the file of subscriptions is corrupt, which a cluster node does not use",
    (files) => files.open(`${FOO}/subs.dat`, { mode: "empty" }).close(),
    /disagreed: unable to recover subscription store for \[foo\]: unable to verify file version: EOF/,
    /done: file "\/store\/foo\/subs\.dat" was rebuilt/,
  ],
  [
    "the file of clients is corrupt, which a cluster node does not use",
    (files) => files.open("/store/clients.dat", { mode: "empty" }).close(),
    /disagreed: unable to recover client file .*unable to verify file version: EOF/,
    /done: file "\/store\/clients\.dat" was rebuilt/,
  ],
];

for (const [what, damage, says, kept] of DAMAGES) {
  test(`${what}: the node reports it and is repaired before it may lead`, async (sim) => {
    await publish(sim, 150);
    await publish(sim, 5, "bar");
    await sim.pass(500);
    const [one, other] = sim.followers;
    const back = await restartWith(sim, one!, damage);
    // An election can proceed, but this node is not elected until it is repaired.
    other!.kill();
    (await sim.leader()).kill();
    sim.restart(other!);
    await sim.leader();
    await sim.clock.until(() => stored(back).length === 150, 20_000, "the messages");
    tells(back, says);
    tells(back, kept);
    await publish(sim, 1);
    assert.equal((await sim.converged(stored)).length, 151);
    assert.equal((await sim.converged((node) => stored(node, "bar"))).length, 5);
    await sim.converged((node) => node.server!.machine.state.digest);
    // The repair survives a restart.
    sim.restart(back);
    assert.equal((await sim.converged(stored)).length, 151);
  });
}

test("what others have in their logs, and have not stored yet, is not lost", async (sim) => {
  await publish(sim, 60);
  await sim.converged(stored);
  const leader = await sim.leader();
  const { followers } = sim;
  for (const { files } of followers) {
    files.onCall = ({ kind, path }) => kind === "write" && path.startsWith("/store") ? { code: "full" } : undefined;
  }
  await publish(sim, 50);
  assert.ok(followers.every((node) => stored(node).length < 110), "they have to lag");
  leader.kill();
  const files = leader.files.afterKill();
  files.removeTree(FOO);
  const back = sim.begin(leader.name, files);
  await sim.pass(2_000);
  for (const node of followers) node.files.onCall = undefined;
  const all = () => [...sim.nodes.values()].every((node) => stored(node).length === 110);
  await sim.clock.until(all, 30_000, "all messages on all nodes");
  tells(back, /disagreed: the store lacks messages/);
  assert.doesNotMatch(back.log.lines.join("\n"), /any more/);
});

test("what the log still holds needs no other node", async (sim) => {
  await publish(sim, 30);
  await sim.pass(500);
  const back = await restartWith(sim, sim.followers[0]!, (files) => ruin(files, 1));
  assert.equal((await sim.converged(stored)).length, 30);
  tells(back, /done: nothing of channel "foo" could be kept/);
  assert.doesNotMatch(back.log.lines.join("\n"), /is fetched from other nodes/);
});

test("messages evicted by limits are not treated as lost", async (sim) => {
  await publish(sim, 150);
  await sim.pass(500);
  for (const node of sim.followers) {
    const back = await restartWith(sim, node, (files) => assert.ok(!files.exists(`${FOO}/msgs.1.dat`)));
    assert.equal((await sim.converged(stored)).length, 30);
    tells(back, /disagreed: nothing/);
  }
}, 30);

test("the beginning is lost where limits had evicted some: only the rest is fetched again", async (sim) => {
  await publish(sim, 150);
  await sim.pass(500);
  const back = await restartWith(sim, sim.followers[0]!, (files) => {
    const slices = files.list(FOO).flatMap(({ name }) => /^msgs\.(\d+)\.dat$/.exec(name)?.[1] ?? []).map(Number);
    remove(files, Math.min(...slices));
  });
  assert.equal((await sim.converged(stored)).length, 30);
  tells(back, /disagreed: channel "foo": messages 121 to \d+ are missing before file/);
}, 30);

/** The record of where the channel begins is lost too, so the files alone look like those after an eviction. */
function removeBeginning(files: MemoryFiles, slices: number): void {
  for (let slice = 1; slice <= slices; slice++) remove(files, slice);
  files.remove(`${FOO}/.first`);
}

const LOST_BEGINNINGS = [["the log", 30, 1], ["a snapshot", 150, 2], ["a snapshot and the log", 150, 7]] as const;

for (const [where, count, slices] of LOST_BEGINNINGS) {
  test(`lost first slices whose messages are in ${where} are restored, even without .first`, async (sim) => {
    await publish(sim, count);
    await sim.pass(500);
    const back = await restartWith(sim, sim.followers[0]!, (files) => removeBeginning(files, slices));
    await sim.pass(2_000);
    assert.deepEqual(sequencesOf(back), Array.from({ length: count }, (_, i) => i + 1));
    tells(back, new RegExp(`channel "foo": the store lacks the messages before ${20 * slices + 1}`));
    assert.ok(back.files.exists(`${FOO}/damaged/msgs.${slices + 1}.dat`));
    assert.equal((await sim.converged(stored)).length, count);
  });
}

test("if all nodes lose .first after an eviction, they keep their messages", async (sim) => {
  await publish(sim, 150);
  await sim.pass(500);
  const left = [...sim.nodes.values()].map((node) => [node.name, node.files.afterKill()] as const);
  for (const node of sim.nodes.values()) node.kill();
  for (const [name, files] of left) {
    files.remove(`${FOO}/.first`);
    sim.begin(name, files);
  }
  await sim.leader();
  await publish(sim, 1);
  await sim.converged(stored);
  for (const node of sim.nodes.values()) {
    assert.deepEqual(sequencesOf(node), Array.from({ length: 30 }, (_, i) => i + 122));
    assert.equal(alarmsOf(node), "");
  }
}, 30);

test("with corruption on a majority, every node starts and fetches from the intact one", async (sim) => {
  await publish(sim, 150);
  await sim.pass(500);
  const left = [...sim.nodes.values()].map((node) => [node.name, node.files.afterKill()] as const);
  for (const node of sim.nodes.values()) node.kill();
  for (const [name, files] of left) {
    if (name !== "a") spoil(files, 2);
    sim.begin(name, files);
  }
  await sim.leader();
  assert.equal((await sim.converged(stored)).length, 150);
});

Deno.test("a cluster of one node refuses a corrupt channel with the store's own text, and leaves it as it is", async () => {
  const sim = await Harness.start({}, 1, { store: { sliceMaxMessages: 20 }, raft: { bootstrap: true } }, ["a"]);
  try {
    await sim.connect("me");
    await publish(sim, 50);
    await sim.pass(500);
    const node = await sim.leader();
    const back = await restartWith(sim, node, (files) => ruin(files, 2));
    await sim.clock.until(() => !back.alive, 5_000, "a refusal");
    assert.match(
      back.fatal!,
      /^unable to recover message store for \[foo\]\(file: "foo\/msgs\.2\.dat"\): unable to verify file version: EOF/,
    );
    assert.ok(!back.files.exists(`${FOO}/damaged`) && back.files.exists(`${FOO}/msgs.2.dat`));
    tells(back, /done: nothing more, this node does not start/);
    // A loss that leaves no sign of corruption does not prevent a start, as on a standalone server.
    const files = node.files.afterKill();
    const whole = files.list(FOO).map(({ name }) => name);
    assert.ok(whole.includes("msgs.3.dat"));
    const again = sim.begin("a", withoutSlice(files, 1));
    await sim.leader();
    assert.equal(stored(again).length, 30);
    tells(again, /disagreed: channel "foo": messages 1 to 20 are missing/);
    tells(again, /done: that is left as it is: no other node holds more/);
    assert.match(alarmsOf(again), /^channel "foo": messages 1 to 20 are missing/);
  } finally {
    sim.stop();
  }
});

function withoutSlice(files: MemoryFiles, slice: number): MemoryFiles {
  remove(files, slice);
  return files;
}

test("a node that repairs its store may be killed at any step: the next start goes on", async (sim) => {
  await publish(sim, 90);
  await sim.pass(500);
  const { name } = sim.followers[0]!;
  for (let moment = 0; moment < 40; moment++) {
    const back = await restartWith(sim, sim.nodes.get(name)!, (files) => {
      ruin(files, 2);
      let calls = 0;
      files.onCall = ({ path }) => path.startsWith(FOO) && calls++ >= 2 * moment ? { code: "other" } : undefined;
    });
    await sim.pass(600);
    if (back.alive) back.kill();
    const survives = moment % 3;
    sim.begin(name, survives === 2 ? back.files.afterKill() : back.files.afterCrash(() => survives));
    assert.equal((await sim.converged(stored)).length, 90, `killed at step ${2 * moment}`);
  }
});

test("all lost the end of a channel, and their logs hold only a part of it: what is before stays, and what comes next", async (sim) => {
  await publish(sim, 150);
  await sim.converged(stored);
  await sim.pass(500);
  const left = [...sim.nodes.values()].map((node) => [node.name, node.files.afterKill()] as const);
  for (const node of sim.nodes.values()) node.kill();
  for (const [name, files] of left) {
    [6, 7, 8].forEach((slice) => remove(files, slice));
    sim.begin(name, files);
  }
  await sim.leader();
  await publish(sim, 3);
  await sim.converged((node) => stored(node).at(-1));
  // How much of the tail each node finds in its log depends on its last snapshot.
  for (const node of sim.nodes.values()) {
    const sequences = sequencesOf(node);
    const lost = Array.from({ length: 153 }, (_, i) => i + 1).filter((sequence) => !sequences.includes(sequence));
    assert.equal(lost[0], 101);
    assert.ok(lost.length < 50 && lost.at(-1) === 100 + lost.length, `${lost}`);
    tells(node, new RegExp(`disagreed: channel "foo": no node holds messages 101 to ${lost.at(-1)} any more`));
    assert.match(alarmsOf(node), /^channel "foo": no node holds messages 101 to /);
  }
  const held = sequencesOf(await sim.leader());
  const subscription = await sim.subscribe("me", "foo");
  const received = await sim.received(subscription, held.length);
  assert.deepEqual(received.map(({ sequence }) => sequence), held);
  // The next start does not report this as corruption.
  const before = [...sim.nodes.values()].map(sequencesOf);
  await sim.restartAll();
  await sim.converged((node) => stored(node).at(-1));
  assert.deepEqual([...sim.nodes.values()].map(sequencesOf), before);
  for (const node of sim.nodes.values()) assert.doesNotMatch(node.log.lines.join("\n"), /disagreed: (?!nothing)/);
});
