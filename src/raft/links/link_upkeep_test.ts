/** How a node listens, and how it replaces and ends its links. */
import assert from "node:assert/strict";
import { RecordingLog } from "../../../tests/support/recording_log.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { SocketNet } from "../../../tests/support/virtual/socket_net.ts";
import { ProcessClock, VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { DirectLinks } from "./direct_links.ts";
import { greeting } from "./greeting.ts";
import { addressesOf, LinkOffer } from "./link_offer.ts";

/** Nodes a and b on a network with a delay of 1 ms. */
function setUp(host = "0.0.0.0") {
  const clock = new VirtualClock();
  const sockets = new SocketNet(clock);
  sockets.delay = () => 1;
  const nodeOf = (nodeId: string) => {
    const [log, events, network] = [
      new RecordingLog(),
      [] as string[],
      sockets.process(nodeId, new ProcessClock(clock)),
    ];
    const boot = nodeId.repeat(16);
    const links = new DirectLinks({
      ...{ clock, network, nodeId, boot, log, random: new SeededRandom(nodeId.charCodeAt(0)), encrypted: false },
      ...{ listen: { host, port: 0 }, clusterId: "t", secret: "", identity: () => "i", isMember: () => true },
      message: ([first], from) => events.push(`${first} from ${from.nodeId}`),
      batchEnded() {},
      offerChanged: () => events.push("offer"),
      broken: (id) => events.push(`lost ${id}`),
    });
    return { log, events, network, links, offering: () => ({ nodeId, boot, incarnation: "", link: links.offer }) };
  };
  const [a, b] = [nodeOf("a"), nodeOf("b")];
  const meet = async () => {
    for (const time of [0, 20]) {
      a.links.heard(b.offering());
      b.links.heard(a.offering());
      await clock.advance(time);
    }
  };
  return { clock, sockets, a, b, meet };
}

Deno.test("a node offers its listen address, or all its addresses, or else the loopback address", async () => {
  const cases = [["10.0.0.9", [], "10.0.0.9"], ["::", ["::2", "::3"], "::2,::3"], [
    "0.0.0.0",
    [],
    "127.0.0.1",
  ]] as const;
  for (const [host, addresses, hosts] of cases) {
    const { clock, a, b } = setUp(host);
    const listener = { address: { host, port: 7 }, accept: () => Promise.resolve(undefined) };
    Object.assign(a.network, { addresses: () => addresses, listen: () => Promise.resolve(listener) });
    a.links.heard(a.offering());
    await clock.settle();
    assert.deepEqual(a.events, []);
    for (let i = 0; i < 2; i++) a.links.heard(b.offering());
    await clock.settle();
    assert.deepEqual([LinkOffer.decode(a.links.offer).hosts, a.events], [hosts, ["offer"]]);
  }
});

Deno.test("a node that cannot listen warns, and still dials", async () => {
  const { a, b, meet } = setUp();
  a.network.listen = () => Promise.reject(new Error("in use"));
  await meet();
  assert.equal(a.log.lines[0], "WRN no direct links from other nodes to this one, they use NATS: 0.0.0.0:0: in use");
  assert.deepEqual([a.links.processAt("b")?.nodeId, b.links.processAt("a")], ["b", undefined]);
});

Deno.test("a failed accept is repeated after a second", async () => {
  const { clock, a, b } = setUp();
  const times: number[] = [];
  const accept = () => (times.push(clock.now()), Promise.reject(new Error("too many open files")));
  Object.assign(a.network, { listen: () => Promise.resolve({ address: { host: "::", port: 7 }, accept, close() {} }) });
  a.links.heard(b.offering());
  await clock.advance(1500);
  a.links.close();
  await clock.advance(1000);
  assert.deepEqual(times, [0, 1000]);
});

Deno.test("a close at any moment leaves no listener, link or timer", async () => {
  for (let time = -1; time < 8; time++) {
    const { clock, sockets, a, b } = setUp();
    for (let i = 0; i < 2; i++) {
      a.links.heard(b.offering());
      b.links.heard(a.offering());
      if (time >= 0) await clock.advance(i * time);
    }
    for (const { links } of [a, b]) links.close();
    a.links.heard(b.offering());
    await clock.advance(20);
    assert.deepEqual([sockets.listeners.size, sockets.open.size, clock.nextAt], [0, 0, undefined], `at ${time} ms`);
  }
});

Deno.test("both links with a process end when another process announces its node id", async () => {
  const { clock, sockets, a, b, meet } = setUp();
  await meet();
  a.links.heard({ ...b.offering(), link: new Uint8Array(0) });
  assert.equal(a.links.send("b", [Uint8Array.of(7)]), true);
  a.links.push();
  await clock.advance(5);
  const link = LinkOffer.encode({ ...LinkOffer.decode(b.links.offer), port: 0 });
  a.links.heard({ ...b.offering(), boot: "c".repeat(16), link });
  await clock.advance(5);
  assert.deepEqual([a.events, b.events, sockets.open.size], [["offer"], ["offer", "7 from a", "lost a", "lost a"], 0]);
});

Deno.test("a link is closed when a ping has been unanswered for a second, and its successor replaces it", async () => {
  const { clock, sockets, a, meet } = setUp();
  const dial = a.network.dial.bind(a.network);
  a.network.dial = async (...to) => {
    const connection = await dial(...to);
    const close = connection.close.bind(connection);
    return Object.assign(connection, { close: () => (a.events.push("closed"), close()) });
  };
  await meet();
  sockets.reaches = () => false;
  await clock.advance(1479);
  assert.deepEqual([a.links.silence("b"), a.links.processAt("b")?.nodeId], [999, "b"]);
  await clock.advance(1);
  assert.deepEqual([a.links.processAt("b"), a.events.includes("closed")], [undefined, true]);
  assert.equal(a.log.lines.at(-1), 'INF direct link to node "b" closed: the node does not respond');
  sockets.reaches = () => true;
  await clock.advance(600);
  assert.deepEqual([a.links.processAt("b")?.nodeId, sockets.open.size], ["b", 4]);
});

Deno.test("a ping on request measures the silence of a link", async () => {
  const { clock, a, meet } = setUp();
  await meet();
  a.links.ask("b");
  await clock.advance(1);
  assert.deepEqual([a.links.silence("b"), a.links.silence("x")], [1, 0]);
  await clock.advance(1);
  assert.equal(a.links.silence("b"), 0);
});

Deno.test("links that break soon are dialled with growing pauses, and one that has lasted without them", async () => {
  const { clock, sockets, a, b, meet } = setUp();
  await meet();
  const pauses = [];
  for (const life of [0, 0, 0, 1100]) {
    await clock.advance(life);
    sockets.break();
    const brokenAt = clock.now();
    do {
      await clock.advance(10);
      a.links.heard(b.offering());
    } while (a.links.processAt("b") === undefined && clock.now() < 5000);
    pauses.push(Math.floor((clock.now() - brokenAt) / 100));
  }
  assert.deepEqual(pauses, [1, 2, 4, 1]);
});

Deno.test("the links of a hundred peers are kept, and the oldest peer makes room for another", async () => {
  const { a, b, meet } = setUp();
  await meet();
  const link = LinkOffer.encode({ ...LinkOffer.decode(b.links.offer), port: 0 });
  for (let i = 1; i <= 100; i++) {
    a.links.heard({ nodeId: `${i}`, boot: `${i}`, incarnation: "", link });
    assert.equal(a.links.processAt("b") !== undefined, i < 100);
  }
});

Deno.test("a peer that leaves during the handshake is not logged, and one that sends a wrong proof is", async () => {
  for (const [proof, refusals] of [[[], 0], [Array(32).fill(0), 1]] as const) {
    const { clock, a, b, meet } = setUp();
    await meet();
    const dialled = b.network.dial(addressesOf(LinkOffer.decode(a.links.offer))[0]!);
    await clock.advance(5);
    await (await dialled).write(Uint8Array.of(...greeting("proofs", b.offering().boot), ...proof));
    await clock.advance(5);
    (await dialled).close();
    await clock.advance(5);
    assert.equal(a.log.count(/^ERR .* no direct link: it did not prove to be a node of this cluster/), refusals);
  }
});
