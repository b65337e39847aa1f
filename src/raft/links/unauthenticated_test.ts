/** How a link's port treats connections that are not from a node of its cluster. */
import assert from "node:assert/strict";
import { RecordingLog } from "../../../tests/support/recording_log.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { SocketNet } from "../../../tests/support/virtual/socket_net.ts";
import { ProcessClock, VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import type { Connection } from "../../ports/network.ts";
import { DirectLinks, type DirectLinksDependencies, type Offering } from "./direct_links.ts";
import { addressesOf, LinkOffer } from "./link_offer.ts";

const text = (bytes: Uint8Array) => new TextDecoder().decode(bytes);
const bytes = (message: string) => new TextEncoder().encode(message);

class Fixture {
  readonly clock = new VirtualClock();
  readonly sockets = new SocketNet(this.clock);
  readonly outsider = this.sockets.process("stranger", new ProcessClock(this.clock));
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
    return this.done(this.outsider.dial(addressesOf(LinkOffer.decode(this.b.links.offer))[0]!));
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

  constructor(
    fixture: Fixture,
    readonly nodeId: string,
    readonly boot: string,
    options: Partial<DirectLinksDependencies>,
  ) {
    const clock = new ProcessClock(fixture.clock);
    this.links = new DirectLinks({
      ...{ clock, network: fixture.sockets.process(nodeId, clock), nodeId, boot, log: this.log },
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

async function reaches(fixture: Fixture): Promise<boolean> {
  await fixture.meet();
  const taken = fixture.a.links.send("b", [bytes("hello")]);
  fixture.a.links.push();
  await fixture.clock.advance(100);
  assert.deepEqual(fixture.b.received, taken ? ["hello"] : []);
  return taken;
}

Deno.test("two processes of one cluster that discovered each other have links", async () => {
  assert.equal(await reaches(new Fixture()), true);
  assert.equal(await reaches(new Fixture({ secret: "the same for both" }, { secret: "the same for both" })), true);
  assert.equal(await reaches(new Fixture({ encrypted: true })), true);
});

Deno.test("no links between clusters, secrets, and with nodes that are no members", async () => {
  assert.equal(await reaches(new Fixture({ identity: () => "another" })), false);
  assert.equal(await reaches(new Fixture({ identity: () => "" })), false);
  assert.equal(await reaches(new Fixture({ clusterId: "another" })), false);
  assert.equal(await reaches(new Fixture({ secret: "one that only a has" })), false);
  assert.equal(await reaches(new Fixture({ isMember: () => false })), false);
});

Deno.test("a peer that sends an invalid handshake is disconnected at the first wrong byte", async () => {
  const fixture = new Fixture();
  await fixture.meet();
  for (const words of ["GET / HTTP/1.1\r\n", "x", "NSSLINK3", `NSSLINK1${"x".repeat(40)}`]) {
    const connection = await fixture.dialB();
    const before = fixture.clock.now();
    await connection.write(bytes(words));
    assert.equal(await fixture.done(connection.read(new Uint8Array(64))), 0, words);
    assert.ok(fixture.clock.now() - before < 10, words);
  }
  assert.ok(fixture.b.log.count(/^ERR 10\.0\.0\.\d:\d+ - no direct link: it did not prove to be a node/) >= 3);
  assert.deepEqual(fixture.b.received, []);
});

Deno.test("a replayed handshake opens no link", async () => {
  const fixture = new Fixture();
  const recorded: Uint8Array[] = [];
  fixture.sockets.onWrite = (from, written) => {
    if (from === "a") recorded.push(written.slice());
  };
  assert.equal(await reaches(fixture), true);
  const connection = await fixture.dialB();
  for (const written of recorded) await connection.write(written).catch(() => {});
  const response = new Uint8Array(64);
  while (await fixture.done(connection.read(response)) > 0);
  assert.deepEqual(fixture.b.received, ["hello"]);
});

Deno.test("silent connections are closed after a second, and surplus ones at once", async () => {
  const fixture = new Fixture();
  await fixture.meet();
  const ends: number[] = [];
  for (let i = 0; i < 40; i++) {
    const connection = await fixture.dialB();
    void connection.read(new Uint8Array(1)).then(() => ends.push(fixture.clock.now()));
  }
  const start = fixture.clock.now();
  await fixture.clock.advance(2000);
  assert.equal(ends.length, 40);
  assert.equal(ends.filter((end) => end < start + 100).length, 24);
  assert.equal(await reaches(fixture), true, "nodes have their links all the same");
});

Deno.test("a record that was changed on its way ends an encrypted link", async () => {
  const fixture = new Fixture({ encrypted: true });
  await fixture.meet();
  fixture.sockets.onWrite = (from, written) => {
    if (from === "a" && written.length > 30) written[20]! ^= 1;
  };
  assert.equal(fixture.a.links.send("b", [bytes("a message that is long enough")]), true);
  fixture.a.links.push();
  await fixture.clock.advance(10);
  assert.deepEqual(fixture.b.received, []);
  assert.equal(fixture.a.links.send("b", [bytes("the next one")]), false);
  assert.equal(fixture.b.log.count(/^ERR direct link from node "a" closed: .{5}/), 1, fixture.b.log.lines.join("\n"));
});

Deno.test("a peer is forgotten when a new process of it makes no offer", async () => {
  const fixture = new Fixture();
  const { a, b } = fixture;
  await fixture.meet();
  a.links.heard({ ...b.offering, link: new Uint8Array(0) });
  assert.equal(a.links.processAt("b")?.boot, b.boot);
  a.links.heard({ ...b.offering, boot: "00000000000000cc", link: new Uint8Array(0) });
  assert.deepEqual([a.links.processAt("b"), a.links.send("b", []), a.links.silence("b")], [undefined, false, 0]);
  await fixture.clock.advance(100);
  assert.equal(b.links.processAt("a"), undefined);
});

Deno.test("an unreachable peer is dialled with growing pauses, and at once when it returns after three seconds", async () => {
  const dialledAt: number[] = [];
  const clock = new VirtualClock();
  const { b } = new Fixture();
  const network = {
    listen: () => Promise.reject(new Error("in use")),
    dial: () => (dialledAt.push(clock.now()), Promise.reject(new Error("refused"))),
  };
  const { a } = new Fixture({ clock, network: network as never });
  const link = LinkOffer.encode({ ...LinkOffer.decode(b.links.offer), hosts: "10.0.0.1", port: 1 });
  const hearAfter = async (time: number) => {
    await clock.advance(time);
    a.links.heard({ ...b.offering, link });
    await clock.settle();
  };
  for (const time of [0, 2999, 2999, 2999]) await hearAfter(time);
  assert.deepEqual(dialledAt.splice(0), [0, 500, 1000, 1500, 2500, 4500, 8000]);
  await hearAfter(3000);
  assert.deepEqual(dialledAt, [11_997]);
  assert.deepEqual(a.log.lines, ["WRN no direct links from other nodes to this one, they use NATS: 0.0.0.0:0: in use"]);
  a.links.close();
  await hearAfter(0);
  assert.equal(clock.nextAt, undefined);
});
