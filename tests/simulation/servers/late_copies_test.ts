/** A stalled route delivers its copies of publishes after the node at its end has applied them from the log. */
import assert from "node:assert/strict";
import { Harness } from "./harness.ts";

const encoder = new TextEncoder();
const PUBLISHES = 5;

/** Returns the number of stored messages. The follower rejoins `rejoinedFor` milliseconds before the leader fails. */
async function deliverLate(follower: number, rejoinedFor: number): Promise<number> {
  const sim = await Harness.start({}, 1, { jetstream: true });
  try {
    await sim.request("$JS.API.STREAM.CREATE.S", encoder.encode(JSON.stringify({ name: "S", subjects: ["s.*"] })));
    await sim.pass(500);
    const node = sim.followers[follower]!;
    const isOwn = (bus: string) => node.buses.some(({ name }) => name === bus);
    const route = sim.net.connect("route");
    const publishAll = (bus: typeof route) => {
      for (let i = 0; i < PUBLISHES; i++) {
        bus.publishRequest(encoder.encode("s.x"), encoder.encode(`reply.${i}`), encoder.encode(`message ${i}`));
      }
    };
    sim.net.reaches = (from, to) => isOwn(from) === isOwn(to);
    publishAll(sim.client);
    await sim.pass(8_000);
    sim.net.reaches = (from, to) => from !== "route" || isOwn(to);
    await sim.pass(rejoinedFor);
    const next = await sim.failOver();
    publishAll(route);
    await sim.pass(100);
    if (next !== node) void next.journal!.handOver(node.journal!.nodeId);
    await sim.pass(1_000);
    assert.equal((await sim.leader()).name, node.name);
    return node.server!.machine.state.streams.get("S")!.last;
  } finally {
    sim.stop();
  }
}

for (const rejoinedFor of [2_000, 12_000]) {
  Deno.test(`a follower that rejoined ${rejoinedFor} ms before a failover does not store late copies`, async () => {
    const counts = [await deliverLate(0, rejoinedFor), await deliverLate(1, rejoinedFor)];
    assert.deepEqual(counts, [PUBLISHES, PUBLISHES]);
  });
}
