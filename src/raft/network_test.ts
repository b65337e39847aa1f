import assert from "node:assert/strict";
import { presence } from "../../tests/support/raft/presences.ts";
import { RecordingLog } from "../../tests/support/recording_log.ts";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import { MemoryNet } from "../../tests/support/virtual/memory_bus.ts";
import { SocketNet } from "../../tests/support/virtual/socket_net.ts";
import { ProcessClock, VirtualClock } from "../../tests/support/virtual/virtual_clock.ts";
import { Network } from "./network.ts";
import { checkOptions, type RaftOptions } from "./raft_options.ts";

/** Opens the networks of nodes a and b, on a NATS server with the smallest usable `max_payload`. */
async function pair(...options: Partial<RaftOptions>[]) {
  const clock = new VirtualClock();
  const [net, sockets, events] = [new MemoryNet(clock), new SocketNet(clock), [] as string[]];
  net.maxPayload = 8192;
  const [a, b] = ["a", "b"].map((nodeId, i) => {
    const boot = nodeId.repeat(16);
    const network: Network = new Network({
      options: checkOptions({ clusterId: "t", store: { recovered: false, nodeId: "" }, ...options[i] }),
      ports: {
        ...{ clock, random: new SeededRandom(i), log: new RecordingLog(), openBus: () => net.connect(nodeId) },
        network: sockets.process(nodeId, new ProcessClock(clock)),
      } as never,
      ...{ nodeId, boot, message() {}, readFrame() {}, batchEnded() {}, identity: () => "i", isMember: () => true },
      self: () => presence(nodeId, { boot, link: network.linkOffer }),
      heard: (other) => events.push(`${nodeId} heard ${other.nodeId}`),
      dropped: (reason) => events.push(`${nodeId}: ${reason}`),
      linkBroken: (id) => events.push(`${nodeId} lost ${id}`),
    });
    return network;
  }) as [Network, Network];
  const opened = Promise.all([a.open(), b.open()]);
  await clock.settle();
  return { clock, sockets, events, a, b, links: await opened };
}

Deno.test("a survey asks once and lasts 200 ms, and a confirmation ends with the reply", async () => {
  const { clock, events, a } = await pair({ links: false });
  void a.survey().then(() => events.push(`surveyed at ${clock.now()}`));
  await clock.advance(300);
  assert.deepEqual(events.splice(0), ["b heard a", "a heard b", "surveyed at 200"]);
  void a.confirm("b".repeat(16)).then(() => events.push("confirmed"));
  await clock.settle();
  assert.deepEqual([events, a.linkOffer.length], [["b heard a", "a heard b", "confirmed"], 0]);
});

Deno.test("one survey links two nodes in both directions, and closing the network ends the links", async () => {
  const { clock, sockets, events, a, b, links } = await pair();
  void a.survey();
  await clock.advance(100);
  assert.deepEqual([links[0].direct!.processAt("b")?.nodeId, links[1].direct!.processAt("a")?.nodeId], ["b", "a"]);
  await b.close();
  await clock.advance(10);
  assert.deepEqual([events.at(-1), sockets.listeners.size], ["a lost b", 1]);
});

Deno.test("a node with a secret drops what is not signed with it", async () => {
  const { clock, events, b } = await pair({ secret: "s".repeat(16) });
  void b.survey();
  await clock.settle();
  assert.deepEqual(events, ["a: it was not signed with this cluster's secret"]);
});
