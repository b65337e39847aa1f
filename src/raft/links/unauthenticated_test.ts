/** How a link's port treats connections that are not from a node of its cluster. */
import assert from "node:assert/strict";
import { RecordingLog } from "../../../tests/support/recording_log.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { SocketNet } from "../../../tests/support/socket_net.ts";
import { ProcessClock, VirtualClock } from "../../../tests/support/virtual_clock.ts";
import type { Connection } from "../../ports/network.ts";
import { DirectLinks, type DirectLinksDependencies, type Offering } from "./direct_links.ts";
import { addressesOf, LinkOffer } from "./link_offer.ts";

const text = (bytes: Uint8Array) => new TextDecoder().decode(bytes);
const bytes = (message: string) => new TextEncoder().encode(message);

class World {
  readonly clock = new VirtualClock();
  readonly sockets = new SocketNet(this.clock);
  readonly stranger = this.sockets.process("stranger", new ProcessClock(this.clock));
  readonly a: Process;
  readonly b: Process;

  constructor(ofA: Partial<DirectLinksDependencies> = {}, ofB: Partial<DirectLinksDependencies> = {}) {
    this.a = new Process(this, "a", "00000000000000aa", ofA);
    this.b = new Process(this, "b", "00000000000000bb", ofB);
  }

  /** Exchanges the nodes' offers, as NATS would, until both listen and have had time to dial. */
  async meet(): Promise<void> {
    for (let i = 0; i < 3; i++) {
      this.a.links.heard(this.b.offering);
      this.b.links.heard(this.a.offering);
      await this.clock.advance(200);
    }
  }

  dialB(): Promise<Connection> {
    return this.done(this.stranger.dial(addressesOf(LinkOffer.decode(this.b.links.offer))[0]!));
  }

  async done<T>(promise: Promise<T>, limit = 10_000): Promise<T> {
    let isDone = false;
    promise.then(() => isDone = true, () => isDone = true);
    await this.clock.until(() => isDone, limit, "an outcome");
    return promise;
  }
}

class Process {
  readonly received: string[] = [];
  readonly log = new RecordingLog();
  readonly links: DirectLinks;

  constructor(world: World, readonly nodeId: string, readonly boot: string, options: Partial<DirectLinksDependencies>) {
    const clock = new ProcessClock(world.clock);
    this.links = new DirectLinks({
      ...{ clock, network: world.sockets.process(nodeId, clock), nodeId, boot, log: this.log },
      ...{ random: new SeededRandom(nodeId.charCodeAt(0)), listen: { host: "0.0.0.0", port: 0 }, encrypted: false },
      ...{ clusterId: "test", secret: "", identity: () => "one", isMember: () => true },
      message: (message) => this.received.push(text(message)),
      batchEnded() {},
      offerChanged() {},
      broken() {},
      ...options,
    });
  }

  get offering(): Offering {
    return { nodeId: this.nodeId, incarnation: "1", boot: this.boot, link: this.links.offer };
  }
}

async function reaches(world: World): Promise<boolean> {
  await world.meet();
  const taken = world.a.links.send("b", bytes("hello"));
  world.a.links.push();
  await world.clock.advance(100);
  assert.deepEqual(world.b.received, taken ? ["hello"] : []);
  return taken;
}

Deno.test("two processes of one cluster that discovered each other have links", async () => {
  assert.equal(await reaches(new World()), true);
  assert.equal(await reaches(new World({ secret: "the same for both" }, { secret: "the same for both" })), true);
  assert.equal(await reaches(new World({ encrypted: true })), true);
});

Deno.test("no links between clusters, secrets, and with nodes that are no members", async () => {
  assert.equal(await reaches(new World({ identity: () => "another" })), false);
  assert.equal(await reaches(new World({ identity: () => "" })), false);
  assert.equal(await reaches(new World({ clusterId: "another" })), false);
  assert.equal(await reaches(new World({ secret: "one that only a has" })), false);
  assert.equal(await reaches(new World({ isMember: () => false })), false);
});

Deno.test("a peer that sends an invalid handshake is disconnected at the first wrong byte", async () => {
  const world = new World();
  await world.meet();
  for (const words of ["GET / HTTP/1.1\r\n", "x", "NSSLINK2", `NSSLINK1${"x".repeat(40)}`]) {
    const connection = await world.dialB();
    const before = world.clock.now();
    await connection.write(bytes(words));
    assert.equal(await world.done(connection.read(new Uint8Array(64))), 0, words);
    assert.ok(world.clock.now() - before < 10, words);
  }
  assert.ok(world.b.log.count(/^ERR 10\.0\.0\.\d:\d+ - no direct link: it did not prove to be a node/) >= 3);
  assert.deepEqual(world.b.received, []);
});

Deno.test("a replayed handshake opens no link", async () => {
  const world = new World();
  const recorded: Uint8Array[] = [];
  world.sockets.onWrite = (from, written) => {
    if (from === "a") recorded.push(written.slice());
  };
  assert.equal(await reaches(world), true);
  const connection = await world.dialB();
  for (const written of recorded) await connection.write(written).catch(() => {});
  const answer = new Uint8Array(64);
  while (await world.done(connection.read(answer)) > 0);
  assert.deepEqual(world.b.received, ["hello"]);
});

Deno.test("silent connections are closed after a second, and surplus ones at once", async () => {
  const world = new World();
  await world.meet();
  const ends: number[] = [];
  for (let i = 0; i < 40; i++) {
    const connection = await world.dialB();
    void connection.read(new Uint8Array(1)).then(() => ends.push(world.clock.now()));
  }
  const start = world.clock.now();
  await world.clock.advance(2000);
  assert.equal(ends.length, 40);
  assert.equal(ends.filter((end) => end < start + 100).length, 24);
  assert.equal(await reaches(world), true, "nodes have their links all the same");
});

Deno.test("a record that was changed on its way ends an encrypted link", async () => {
  const world = new World({ encrypted: true });
  await world.meet();
  world.sockets.onWrite = (from, written) => {
    if (from === "a" && written.length > 30) written[20]! ^= 1;
  };
  assert.equal(world.a.links.send("b", bytes("a message that is long enough")), true);
  world.a.links.push();
  await world.clock.advance(10);
  assert.deepEqual(world.b.received, []);
  assert.equal(world.a.links.send("b", bytes("the next one")), false);
  assert.equal(world.b.log.count(/^ERR direct link from node "a" closed: .{5}/), 1, world.b.log.lines.join("\n"));
});
