/** A cluster node whose store is full for only some channels. */
import assert from "node:assert/strict";
import { Harness } from "./harness.ts";
import type { SimulatedNode } from "./simulated_node.ts";

function contents(node: SimulatedNode): string[] {
  const found: string[] = [];
  for (const [channel, store] of [...node.server!.recorder.channels].sort()) {
    store.messages.read(1, store.messages.last, 1_000_000, (sequence, buffer, start, end) => {
      const text = new TextDecoder("latin1").decode(buffer.subarray(start, end));
      found.push(`${channel} ${sequence} ${/message \d+/.exec(text)?.[0]}`);
      return true;
    });
  }
  return found;
}

for (const who of ["a follower", "the leader"]) {
  Deno.test(`what does not fit on the disk of ${who} is applied once space is free, and nothing twice`, async () => {
    const sim = await Harness.start();
    try {
      await sim.connect("me");
      for (const channel of ["foo", "bar"]) assert.equal(await sim.publish("me", channel, "message 0"), "");
      const leader = await sim.leader();
      const victim = who === "the leader" ? leader : sim.followers[0]!;
      victim.files.onCall = ({ kind, path }) =>
        kind === "write" && path.includes("/bar/msgs") ? { code: "full" } : undefined;
      const publishing = [];
      for (let i = 1; i <= 20; i++) publishing.push(sim.publish("me", i % 3 === 0 ? "foo" : "bar", `message ${i}`));
      await sim.pass(1_200);
      victim.files.onCall = undefined;
      await Promise.all(publishing);
      for (let i = 21; i <= 30; i++) {
        assert.equal(await sim.publish("me", i % 3 === 0 ? "foo" : "bar", `message ${i}`), "");
      }
      const all = await sim.converged(contents);
      assert.equal(new Set(all.map((line) => line.replace(/ \d+ /, " "))).size, all.length, all.join("\n"));
      await sim.converged((node) => node.server!.machine.state.digest);
      await sim.pass(5_000);
      assert.ok(victim.alive, victim.fatal);
    } finally {
      sim.stop();
    }
  });
}

Deno.test("a follower with a full disk defers a subscription to a new channel, and then matches the others", async () => {
  const sim = await Harness.start();
  try {
    await sim.connect("me");
    const victim = sim.followers[0]!;
    victim.files.onCall = ({ path }) => path.includes("/new") ? { code: "full" } : undefined;
    const held = await sim.subscribe("me", "new");
    await sim.pass(700);
    victim.files.onCall = undefined;
    assert.equal(await sim.publish("me", "new", "message 1"), "");
    await sim.received(held, 1);
    await sim.converged((node) => node.server!.machine.state.digest);
    await sim.converged((node) => [...node.server!.machine.state.channels.get("new")?.subscriptions.keys() ?? []]);
    await sim.pass(5_000);
    assert.ok(victim.alive, victim.fatal);
  } finally {
    sim.stop();
  }
});
