import assert from "node:assert/strict";
import { presence, scriptedDiscovery } from "../../../tests/support/raft/presences.ts";
import { RecordingLog } from "../../../tests/support/recording_log.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import type { Presence } from "../members/mod.ts";
import { decideStart } from "./start_decision.ts";

/** Returns the decision of node b or its refusal, the time that it took, and what the node has logged or published. */
async function decide(options: object, ...present: Presence[]): Promise<unknown[]> {
  const [clock, log] = [new VirtualClock(), new RecordingLog()];
  const bus = { publish: (subject: Uint8Array) => log.lines.push(new TextDecoder().decode(subject)) };
  const result = decideStart({
    ...{ clock, log, bus, nodeId: "b", boot: "5", discovery: scriptedDiscovery(clock, present) },
    options: { clusterId: "test", peers: [], ...options },
  } as never).catch(({ message }) => message).then((decision) => [decision, clock.now(), ...log.lines]);
  await clock.advance(5000);
  return await result;
}

Deno.test("a node with peers founds a cluster at once if all are new, and waits for absent ones", async () => {
  const [options, founders] = [{ peers: ["a", "c"] }, ["a", "b", "c"]];
  assert.deepEqual(await decide(options, presence("a"), presence("c")), [{ founders, term: 0 }, 0]);
  assert.deepEqual(await decide(options, presence("a", { term: 3 })), [{ founders, term: 4 }, 2100]);
  const established = presence("x", { identity: "i" });
  assert.deepEqual(await decide(options, presence("a"), presence("c"), established), [{ founders: [], term: 0 }, 150]);
});

Deno.test("a node bootstraps unless a cluster exists or a rival precedes it", async () => {
  const bootstrap = (...present: Presence[]) => decide({ bootstrap: true }, ...present);
  const [alone, subject] = [{ founders: ["b"], term: 0 }, "_STAN.raft.test.bootstrap"];
  assert.deepEqual(await bootstrap(presence("a")), [alone, 2000, subject]);
  for (const fields of [{ identity: "i" }, { founders: "a" }]) {
    assert.match((await bootstrap(presence("a", fields))).join(), /^cluster "test" already exists: node "a" .*,0$/);
  }
  for (const [id, boot, wins] of [["a", "9", false], ["b", "4", false], ["b", "6", true], ["c", "1", true]] as const) {
    const text = `Server ${id} was also started with -cluster_bootstrap`;
    const found = await bootstrap(presence(id, { boot, bootstrapping: true }));
    assert.deepEqual(found, wins ? [alone, 2000, `ERR ${text}`, subject] : [text, 2000]);
  }
});
