/** Two servers on a network that fails and recovers: their messages arrive once, in order and promptly. */
import assert from "node:assert/strict";
import { bytes, collect } from "../../../../tests/support/nats/mesh.ts";
import { inMacrotask } from "../../../../tests/support/virtual/microtasks.ts";
import { RecordingLog } from "../../../../tests/support/recording_log.ts";
import { SeededRandom } from "../../../../tests/support/seeded_random.ts";
import { rounds } from "../../../../tests/support/series.ts";
import { SocketNet } from "../../../../tests/support/virtual/socket_net.ts";
import { ProcessClock, VirtualClock } from "../../../../tests/support/virtual/virtual_clock.ts";
import type { MessageBus } from "../../../ports/message_bus.ts";
import type { Millis } from "../../../protocol/units.ts";
import { type NatsServer, startNatsServer } from "../mod.ts";
import type { Route } from "./route.ts";
import { DEFAULT_NATS_LIMITS } from "../../../../tests/support/nats/default_limits.ts";
import "../../../../tests/support/virtual/preloaded.ts";

class Member {
  readonly clock: ProcessClock;
  readonly log = new RecordingLog();
  server!: NatsServer;
  bus!: MessageBus;
  heard: string[] = [];
  said = 0;

  constructor(readonly name: string, readonly net: SocketNet) {
    this.clock = new ProcessClock(net.clock);
  }

  async start(random: SeededRandom, others: readonly Member[]): Promise<void> {
    const network = this.net.process(this.name, this.clock);
    const routes = others.map(({ server }) => `nats-route://${server.address.host}:6222`);
    const cluster = { name: "c", host: network.host, port: 6222, routes };
    const options = { host: network.host, port: 4222, serverName: this.name, cluster };
    this.server = await startNatsServer({ ...DEFAULT_NATS_LIMITS, ...options }, {
      network,
      clock: this.clock,
      random,
      log: this.log,
    });
    this.bus = this.server.openBus("test");
    this.heard = collect(this.bus, `to.${this.name}`);
  }

  get peers(): string {
    return this.server.routes.list().map(({ remoteName }) => remoteName).sort().join("");
  }

  /** Publishes the next number, padded by `size` bytes. */
  tell(other: Member, size: number): void {
    this.bus.publish(bytes(`to.${other.name}`), bytes(`${this.said++} ${"x".repeat(size)}`));
  }
}

class Mesh {
  readonly clock = new VirtualClock();
  readonly net = new SocketNet(this.clock);
  readonly random: SeededRandom;
  readonly members: Member[] = [];
  /** The directions that are cut, as `from>to`. */
  readonly cut = new Set<string>();

  constructor(seed: number) {
    this.random = new SeededRandom(seed);
    this.net.backsOff = true;
    this.net.delay = () => 0.1 + this.random.below(4) / 10;
    this.net.reaches = (from, to) => !this.cut.has(`${from}>${to}`);
  }

  /** Starts a server with routes to `others`. */
  start(name: string, ...others: Member[]): Member {
    const member = new Member(name, this.net);
    this.members.push(member);
    void member.start(this.random.fork(), others);
    this.clock.settleNow();
    return member;
  }

  pass(duration: Millis): void {
    for (const end = this.clock.now() + duration; this.clock.now() < end;) this.clock.step(end);
  }

  end(): void {
    for (const { clock } of this.members) clock.kill();
  }
}

function numbersOf(heard: readonly string[]): number[] {
  return heard.map((text) => Number.parseInt(text, 10));
}

Deno.test("no message is lost, duplicated or reordered between two servers when their network fails and recovers", async () => {
  for (let seed = 1; seed <= rounds(5, 300); seed++) {
    const mesh = new Mesh(seed);
    const { random, cut } = mesh;
    await inMacrotask(() => {
      const a = mesh.start("a");
      const b = mesh.start("b", a);
      mesh.pass(1_000);
      const talk = (duration: Millis) => {
        for (const end = mesh.clock.now() + duration; mesh.clock.now() < end;) {
          if (random.chance(0.5)) a.tell(b, random.below(random.chance(0.1) ? 200_000 : 100));
          if (random.chance(0.5)) b.tell(a, random.below(100));
          mesh.pass(random.below(50));
        }
      };
      for (let round = 0; round < 5; round++) {
        talk(random.below(3_000));
        for (const way of random.pick([["a>b"], ["b>a"], ["a>b", "b>a"]])) cut.add(way);
        talk(random.below(8_000));
        cut.clear();
        mesh.pass(1_000);
        for (const [to, from] of [[a, b], [b, a]] as const) {
          const all = Array.from({ length: from.said }, (_, i) => i);
          assert.deepEqual(numbersOf(to.heard), all, `seed ${seed}, ${to.name}`);
        }
      }
      assert.ok(a.log.count(/Route goes on over another connection/) > 0);
      for (const { log } of [a, b]) assert.equal(log.count(/rid:1 - Router connection closed/), 0);
    });
    mesh.end();
  }
});

Deno.test("servers that discover each other during an outage connect soon after it", async () => {
  const mesh = new Mesh(1);
  await inMacrotask(() => {
    const [a, b] = [mesh.start("a"), mesh.start("b")];
    mesh.cut.add("a>b").add("b>a");
    const c = mesh.start("c", a, b);
    mesh.pass(20_000);
    assert.deepEqual([a, b, c].map(({ peers }) => peers), ["c", "c", "ab"]);
    mesh.cut.clear();
    mesh.pass(20_000);
    assert.deepEqual([a, b, c].map(({ peers }) => peers), ["bc", "ac", "ab"]);
  });
  mesh.end();
});

Deno.test("a server that has closed its route during an outage gets a new one soon after it", async () => {
  const mesh = new Mesh(1);
  await inMacrotask(() => {
    const a = mesh.start("a");
    const b = mesh.start("b", a);
    mesh.pass(1_000);
    mesh.cut.add("a>b").add("b>a");
    mesh.pass(10_000);
    for (const route of b.server.routes.list()) (route as Route).close("Slow Consumer (Write Deadline)");
    // The next retransmission on the old connection is 20 s away.
    mesh.pass(20_000);
    assert.deepEqual([a.peers, b.peers], ["b", ""]);
    mesh.cut.clear();
    mesh.pass(2_000);
    a.tell(b, 0);
    b.tell(a, 0);
    mesh.pass(10);
    assert.deepEqual([a.heard, b.heard].map(numbersOf), [[0], [0]]);
  });
  mesh.end();
});

Deno.test("a second connection of a server does not replace its quiet route", async () => {
  const mesh = new Mesh(1);
  await inMacrotask(() => {
    const a = mesh.start("a");
    const b = mesh.start("b", a);
    mesh.pass(20_000);
    const [peer] = a.server.routes.list();
    const lines = `CONNECT {"cluster":"c"}\r\nINFO ${JSON.stringify({ server_id: peer?.remoteId })}\r\n`;
    void mesh.net.process("b", b.clock).dial({ host: a.server.address.host, port: 6222 })
      .then((connection) => connection.write(bytes(lines)));
    mesh.pass(100);
    assert.equal(a.log.count(/Duplicate Route/), 1);
    assert.equal(a.server.routes.list()[0], peer);
  });
  mesh.end();
});
