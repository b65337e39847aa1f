/** Tests fault-tolerance mode in virtual time. */
import assert from "node:assert/strict";
import { MemoryNet } from "../../../tests/support/virtual/memory_bus.ts";
import { RecordingLog } from "../../../tests/support/recording_log.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { CtrlMsg, CtrlType } from "../../protocol/messages/client_messages.ts";
import { Nuid } from "../../protocol/nuid.ts";
import { FaultTolerance } from "./fault_tolerance.ts";
import { decodeTime, encodeHeartbeat, encodeTime } from "./ft_heartbeat.ts";

/** A directory that several servers share. */
class Shared {
  holder = "";
  note = "";
  /** Thrown by the next attempts. */
  failures: Error[] = [];
  attempts = 0;

  for(server: string) {
    return {
      tryLock: () => {
        this.attempts++;
        const failure = this.failures.shift();
        if (failure !== undefined) throw failure;
        if (this.holder === "") this.holder = server;
        return this.holder === server;
      },
      readOwner: () => this.note,
      writeOwner: (text: string) => void (this.note = text),
    };
  }
}

class Fixture {
  readonly clock = new VirtualClock();
  readonly net = new MemoryNet(this.clock);
  readonly shared = new Shared();
  readonly servers = new Map<string, Member>();

  /** Starts a standby. */
  start(serverId: string, { group = "ft", shared = this.shared, seed = this.servers.size + 1 } = {}): Member {
    const member = new Member(this, serverId, group, shared, seed);
    this.servers.set(serverId, member);
    return member;
  }

  /** Sends a heartbeat of a fake server. */
  beat(serverId: string, activation: bigint, group = "ft", store = ""): void {
    this.send(encodeHeartbeat({ serverId, activation, store }), group);
  }

  send(payload: Uint8Array, group = "ft"): void {
    this.net.connect("stranger").publish(new TextEncoder().encode(`_STAN.ft.cid.${group}`), payload);
  }

  get active(): string[] {
    return [...this.servers.values()].filter((member) => member.ft.active).map((member) => member.serverId);
  }
}

class Member {
  readonly ft: FaultTolerance;
  readonly log = new RecordingLog();
  readonly bus;
  conflict: string | undefined;
  outcome: boolean | Error | undefined;

  constructor(
    readonly fixture: Fixture,
    readonly serverId: string,
    group: string,
    readonly shared: Shared,
    seed: number,
  ) {
    this.bus = fixture.net.connect(serverId);
    const random = new SeededRandom(seed);
    this.ft = new FaultTolerance({
      clusterId: "cid",
      group,
      serverId,
      bus: this.bus,
      store: shared.for(serverId),
      clock: fixture.clock,
      random,
      nuid: new Nuid(random),
      log: this.log,
      onConflict: (reason) => this.conflict = reason,
    });
    this.ft.becomeActive().then((active) => this.outcome = active, (error: Error) => this.outcome = error);
  }

  /** Simulates SIGKILL: heartbeats stop and the lock is released. */
  async die(): Promise<void> {
    this.ft.stop();
    await this.bus.close();
    if (this.shared.holder === this.serverId) this.shared.holder = "";
  }
}

Deno.test("of three servers one becomes active; when it dies another one does within two seconds", async () => {
  for (let seed = 1; seed <= 20; seed++) {
    const fixture = new Fixture();
    for (const name of ["a", "b", "c"]) fixture.start(name, { seed: 10 * seed + name.charCodeAt(0) });
    const begin = fixture.clock.now();
    await fixture.clock.until(() => fixture.active.length > 0, 2_000, "a server to be active");
    assert.ok(fixture.clock.now() - begin >= 1_000, "each starts as a standby");
    await fixture.clock.advance(30_000);
    assert.equal(fixture.active.length, 1, "the others stay standbys");
    const first = fixture.servers.get(fixture.active[0]!)!;
    assert.deepEqual(first.log.lines, ["INF Starting in standby mode", "INF Server is active"]);
    await first.die();
    const death = fixture.clock.now();
    await fixture.clock.until(() => fixture.active.length > 0, 2_000, "another one to be active");
    assert.ok(fixture.clock.now() - death < 2_000);
    assert.notEqual(fixture.active[0], first.serverId);
    await fixture.clock.advance(10_000);
    assert.equal(fixture.active.length, 1);
  }
});

Deno.test("a standby that is stopped before it is active exits silently", async () => {
  const fixture = new Fixture();
  const active = fixture.start("a");
  await fixture.clock.advance(2_000);
  const standby = fixture.start("b");
  await fixture.clock.advance(5_000);
  standby.ft.stop();
  await fixture.clock.advance(5_000);
  assert.equal(standby.outcome, false);
  assert.deepEqual(standby.log.lines, ["INF Starting in standby mode"]);
  assert.equal(active.ft.active, true);
});

Deno.test("a standby that is stopped while a database grants the lock does not become active", async () => {
  const granted = Promise.withResolvers<boolean>();
  class Database extends Shared {
    override for(server: string) {
      return { ...super.for(server), tryLock: () => granted.promise as unknown as boolean };
    }
  }
  const fixture = new Fixture();
  const standby = fixture.start("a", { shared: new Database() });
  await fixture.clock.advance(2_000);
  standby.ft.stop();
  granted.resolve(true);
  await fixture.clock.advance(1);
  assert.equal(standby.outcome, false);
  assert.deepEqual([standby.shared.note, standby.log.lines], ["", ["INF Starting in standby mode"]]);
});

Deno.test("while heartbeats are lost and the lock is held, no server changes its role", async () => {
  const fixture = new Fixture();
  const active = fixture.start("a");
  await fixture.clock.advance(2_000);
  const standby = fixture.start("b");
  await fixture.clock.advance(2_000);
  active.bus.disconnect();
  await fixture.clock.advance(30_000);
  assert.deepEqual(fixture.active, ["a"]);
  assert.ok(active.log.lines.includes("ERR Unable to send FT heartbeat: nats: outbound buffer limit exceeded"));
  const refused = "INF ft: unable to get store lock at this time, going back to standby";
  const printed = standby.log.lines.filter((line) => line === refused).length;
  assert.ok(printed >= 3 && printed <= 7, `printed ${printed} times in 30 s, ever more rarely`);
  active.bus.reconnect();
  await fixture.clock.advance(5_000);
  const attempts = fixture.shared.attempts;
  await fixture.clock.advance(10_000);
  assert.equal(fixture.shared.attempts, attempts, "with heartbeats the lock is left alone");
  assert.deepEqual(fixture.active, ["a"]);
});

Deno.test("of two active servers the later one stops, and the earlier one only logs the conflict", async () => {
  const fixture = new Fixture();
  const server = fixture.start("a");
  await fixture.clock.advance(2_000);
  fixture.beat("later", fixture.clock.wall() + 1_000_000_000n);
  await fixture.clock.settle();
  assert.equal(server.ft.active, true);
  assert.equal(server.log.lines.at(-1), 'ERR ft: serverID "later" claims to be active');
  fixture.beat("earlier", fixture.clock.wall() - 60_000_000_000n);
  await fixture.clock.settle();
  assert.equal(server.ft.active, false);
  assert.equal(server.conflict, 'ft: serverID "earlier" claims to be active, aborting');
});

Deno.test("an error with the lock is logged and the lock is tried again", async () => {
  const fixture = new Fixture();
  fixture.shared.failures = [new Error("first"), new Error("second")];
  const server = fixture.start("a");
  await fixture.clock.until(() => server.ft.active, 6_000);
  assert.deepEqual(server.log.lines, [
    "INF Starting in standby mode",
    "ERR ft: error attempting to get the store lock: first",
    "ERR ft: error attempting to get the store lock: second",
    "INF Server is active",
  ]);
});

Deno.test("malformed heartbeats, a server's own, and those without a time are ignored", async () => {
  const fixture = new Fixture();
  const server = fixture.start("a");
  await fixture.clock.advance(500);
  const type = CtrlType.faultToleranceHeartbeat;
  const time = encodeTime(1n);
  const noise = [
    new Uint8Array(0),
    Uint8Array.of(0xff, 0xff, 0xff),
    CtrlMsg.encode({ type, serverId: "", data: time }),
    CtrlMsg.encode({ type, serverId: "x", data: time.subarray(1) }),
    CtrlMsg.encode({ type, serverId: "x", data: time.map((byte, i) => i === 0 ? 9 : byte) }),
    CtrlMsg.encode({ type: CtrlType.partitioning, serverId: "x", data: time }),
    CtrlMsg.encode({ type, serverId: "a", data: time }),
  ];
  for (let round = 0; round < 10; round++) {
    for (const payload of noise) fixture.send(payload);
    await fixture.clock.advance(200);
  }
  assert.equal(server.ft.active, true, "nothing of it put the standby off");
  for (const payload of noise) fixture.send(payload);
  await fixture.clock.advance(5_000);
  assert.equal(server.ft.active, true);
  assert.equal(server.conflict, undefined);
});

Deno.test("a standby refuses to start while another group of the same cluster id is active", async () => {
  const fixture = new Fixture();
  const server = fixture.start("a");
  fixture.beat("other", 1n, "elsewhere");
  await fixture.clock.advance(10);
  assert.ok(server.outcome instanceof Error);
  assert.equal(
    server.outcome.message,
    'ft: server "other" of the group "elsewhere" is active for cluster ID "cid"; ' +
      'this server\'s group is "ft", and all servers of a cluster ID must be of one group',
  );
  assert.equal(fixture.shared.attempts, 0);
});

Deno.test("of two groups that are active at the same time, the later one stops", async () => {
  const fixture = new Fixture();
  const one = fixture.start("a", { group: "one", seed: 5 });
  const two = fixture.start("b", { group: "two", shared: new Shared(), seed: 5 });
  await fixture.clock.advance(3_000);
  assert.equal(fixture.active.length, 1);
  assert.equal([one, two].filter((each) => each.conflict !== undefined || each.outcome instanceof Error).length, 1);
});

Deno.test("a standby whose directory is not the shared one does not take over with an empty store", async () => {
  const fixture = new Fixture();
  const active = fixture.start("a");
  await fixture.clock.advance(2_000);
  const lost = fixture.start("b", { shared: new Shared() });
  await fixture.clock.advance(2_000);
  await active.die();
  await fixture.clock.advance(3_000);
  assert.equal(lost.ft.active, false);
  assert.ok(lost.outcome instanceof Error);
  assert.match(
    lost.outcome.message,
    /^ft: this server's store is not the one that the active server of group "ft" had; /,
  );
});

Deno.test("a store keeps its identity from server to server, and its epoch grows", async () => {
  const fixture = new Fixture();
  const first = fixture.start("a");
  await fixture.clock.advance(2_000);
  const before = JSON.parse(fixture.shared.note);
  assert.deepEqual([before.epoch, before.group, before.server], [1, "ft", "a"]);
  await first.die();
  fixture.start("b");
  await fixture.clock.advance(2_000);
  const after = JSON.parse(fixture.shared.note);
  assert.deepEqual(after, { store: before.store, epoch: 2, group: "ft", server: "b" });
});

Deno.test("an active server whose store was taken by another one stops without further writes", async () => {
  const fixture = new Fixture();
  const server = fixture.start("a");
  await fixture.clock.advance(2_000);
  server.ft.fence();
  const note = JSON.parse(fixture.shared.note);
  fixture.shared.note = JSON.stringify({ ...note, epoch: note.epoch + 1, server: "b" });
  const lost = 'ft: the store is no longer this server\'s: server "b" has taken it';
  assert.throws(() => server.ft.fence(), { name: "StoreFailed", code: "io", message: lost });
  await fixture.clock.advance(2_000);
  assert.equal(server.ft.active, false);
  assert.equal(server.conflict, `${lost}, aborting`);
});

Deno.test("a missing or corrupt owner record stops the active server, and counts as absent for the next", async () => {
  const fixture = new Fixture();
  const server = fixture.start("a");
  await fixture.clock.advance(2_000);
  fixture.shared.note = "{";
  assert.throws(() => server.ft.fence(), { message: /its owner file is gone/ });
  await server.die();
  const next = fixture.start("b");
  await fixture.clock.advance(3_000);
  assert.equal(next.ft.active, true);
});

Deno.test("activation times survive encoding, and malformed times are rejected", () => {
  for (const time of [0n, 1n, 1_795_340_807_324_174_445n, -1n * 1_000_000_000n]) {
    assert.equal(decodeTime(encodeTime(time)), time);
  }
  const utc = encodeTime(1_795_340_807_324_174_445n);
  assert.equal(utc.length, 15);
  assert.deepEqual([utc[0], utc[13], utc[14]], [1, 0xff, 0xff]);
  assert.equal(decodeTime(utc.subarray(0, 14)), undefined);
  assert.equal(decodeTime(utc.map((byte, i) => i === 9 ? 0xff : byte)), undefined);
});
