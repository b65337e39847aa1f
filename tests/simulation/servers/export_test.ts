/**
 * A power loss at any disk call during an export for the Go server leaves one server's files or the other's, complete.
 */
import assert from "node:assert/strict";
import { runCommand } from "../../../src/commands/mod.ts";
import { readNodePast } from "../../../src/interop/go_cluster/mod.ts";
import type { Files } from "../../../src/ports/files.ts";
import { silentLog } from "../../../src/ports/log.ts";
import type { System } from "../../../src/compose/registry.ts";
import { clientsAsTold, subscriptionsAsTold } from "../../support/store/go_cluster_fixtures.ts";
import { type MemoryFiles, randomSurvival } from "../../support/virtual/memory_files.ts";
import { SeededRandom } from "../../support/seeded_random.ts";
import { VirtualClock } from "../../support/virtual/virtual_clock.ts";
import { TakeoverSimulation } from "./takeover_simulation.ts";

const OPTIONS = ["-store", "file", "-dir", "/store", "-clustered", "-cluster_log_path", "/raft"];

async function exportGo(files: MemoryFiles): Promise<{ code: number; text: string }> {
  let text = "";
  const print = (more: string) => void (text += more);
  const systemWith = (each: Files) => {
    const machine = { clock: new VirtualClock(), random: new SeededRandom(1), files: each };
    return { ...machine, log: silentLog, natsLog: silentLog } as unknown as System;
  };
  const io = {
    print,
    printError: print,
    confirm: () => undefined,
    interrupted: () => new Promise<void>(() => {}),
    write() {},
    readInput: () => 0,
    input: () => ReadableStream.from([]),
    environment: () => undefined,
    read: () => "",
    files,
    systemWith,
  };
  return { code: await runCommand(["export-go", ...OPTIONS], io)!, text };
}

Deno.test("exporting a node that loses power at any call can be done again, and gives the same", async () => {
  const sim = new TakeoverSimulation("single", 1);
  sim.start();
  await sim.leader();
  await sim.settled();
  const [node] = sim.nodes.values();
  const before = node!.files.afterKill();
  sim.stop();
  before.settle();

  let calls = 0;
  const whole = before.afterKill();
  whole.onCall = () => void calls++;
  const { code, text } = await exportGo(whole);
  assert.equal(code, 0, text);
  assert.match(text, /\/raft\/test-cluster is a Go server's now: node a of a, 3 channels, 3 clients/);
  const expected = readNodePast(whole, "/raft/test-cluster");
  assert.equal(expected.state.channels.get("foo")!.last, 120);

  const random = new SeededRandom(5);
  let tried = 0;
  for (let at = 1; at <= calls; at++) {
    const files = before.afterKill();
    let left: MemoryFiles | undefined;
    let count = 0;
    files.onCall = () => {
      if (++count !== at) return undefined;
      left = files.afterCrash(randomSurvival(random));
      files.switchOff();
      return { code: "other" };
    };
    await exportGo(files).catch(() => {});
    if (left === undefined) break;
    tried++;
    const again = await exportGo(left);
    assert.equal(again.code, 0, `call ${at} of ${calls}: ${again.text}`);
    const { state, members } = readNodePast(left, "/raft/test-cluster");
    assert.deepEqual(members, expected.members);
    assert.deepEqual(clientsAsTold(state), clientsAsTold(expected.state));
    for (const [name, channel] of expected.state.channels) {
      assert.deepEqual(subscriptionsAsTold(state.channels.get(name)!), subscriptionsAsTold(channel), name);
    }
  }
  assert.ok(tried > 20, `${tried} of ${calls} calls`);
});
