/** Partitioning in virtual time. */
import fc from "fast-check";
import assert from "node:assert/strict";
import { type MemoryBus, MemoryNet } from "../../../tests/support/virtual/memory_bus.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { CtrlMsg, CtrlType } from "../../protocol/messages/client_messages.ts";
import { Nuid } from "../../protocol/nuid.ts";
import { overlap } from "../../protocol/subjects/subjects.ts";
import { decodeList, encodeLists, Partitions } from "./partitions.ts";

const encoder = new TextEncoder();
const subject = encoder.encode("_STAN.part.cid");

class Fixture {
  readonly clock = new VirtualClock();
  readonly net = new MemoryNet(this.clock);
  readonly conflicts: string[] = [];
  readonly buses = new Map<string, MemoryBus>();
  /** The callbacks that report a NATS topology change. */
  readonly grown = new Map<string, () => void>();

  /** Servers without admin commands, like the Go server and older releases. */
  readonly silent = new Set<string>();
  readonly servers = new Map<string, Partitions>();

  make(serverId: string, ...channels: string[]): Partitions {
    const bus = this.net.connect(serverId);
    this.buses.set(serverId, bus);
    Object.assign(bus, { onTopology: (listener: () => void) => this.grown.set(serverId, listener) });
    const partitions = new Partitions({
      clusterId: "cid",
      serverId,
      channels,
      bus,
      clock: this.clock,
      nuid: new Nuid(new SeededRandom(this.buses.size)),
      takesAdminCommands: !this.silent.has(serverId),
      onConflict: (reason) => this.conflicts.push(`${serverId}: ${reason}`),
    });
    this.servers.set(serverId, partitions);
    return partitions;
  }

  /** The servers that a server knows, e.g. `b serving bar,baz`. */
  known(serverId: string): string[] {
    return this.servers.get(serverId)!.servers.slice(1).map((one) => `${one.server} ${one.state} ${one.channels}`)
      .sort();
  }

  /** Stops a server without an announcement. */
  async kill(serverId: string): Promise<void> {
    await this.buses.get(serverId)!.close();
  }

  /** Creates a server and returns the result of its startup check: empty if it may serve. */
  async start(serverId: string, ...channels: string[]): Promise<string> {
    const partitions = this.make(serverId, ...channels);
    partitions.listen();
    const text = await this.outcome(partitions.check());
    if (text === "") partitions.watch();
    else partitions.stop();
    return text;
  }

  async outcome(check: Promise<void>): Promise<string> {
    let text: string | undefined;
    check.then(() => text = "", (error: Error) => text = error.message);
    await this.clock.until(() => text !== undefined, 10_000);
    return text!;
  }

  /** Sends a raw request and returns the replies that arrive within a second. */
  async ask(payload: Uint8Array, withReply = true): Promise<Uint8Array[]> {
    const bus = this.net.connect("stranger");
    const responses: Uint8Array[] = [];
    bus.subscribe(
      "answers",
      (message) => responses.push(message.buffer.slice(message.payloadStart, message.payloadEnd)),
    );
    if (withReply) bus.publishRequest(subject, encoder.encode("answers"), payload);
    else bus.publish(subject, payload);
    await this.clock.advance(1_000);
    await bus.close();
    return responses;
  }
}

function request(serverId: string, ...names: string[]): Uint8Array {
  return CtrlMsg.encode({ type: CtrlType.partitioning, serverId, data: encodeLists(names, 10_000)[0]! });
}

Deno.test("partitioning requires channels", () => {
  assert.throws(() => new Fixture().make("a"), { name: "StartFailed", message: "stan: no configured channel" });
});

Deno.test("without other servers the check takes one second", async () => {
  const fixture = new Fixture();
  const begin = fixture.clock.now();
  assert.equal(await fixture.start("a", "foo"), "");
  assert.equal(fixture.clock.now() - begin, 1_000);
});

const conflicts: [theirs: string[], ours: string[], named: string][] = [
  [["foo"], ["foo"], "foo"],
  [["bar", "foo.bar"], ["baz", "foo.*"], "foo.*"],
  [["foo.>"], ["bar", "foo.bar.baz"], "foo.bar.baz"],
  [["foo.*"], ["foo.>"], "foo.>"],
  [["*.bar"], ["foo.*"], "foo.*"],
  [["*.bar.>"], ["foo.*.baz"], "foo.*.baz"],
];

for (const [theirs, ours, named] of conflicts) {
  Deno.test(`${ours.join(" ")} is refused beside ${theirs.join(" ")}, which goes on`, async () => {
    const fixture = new Fixture();
    assert.equal(await fixture.start("first", ...theirs), "");
    const text = await fixture.start("second", ...ours);
    assert.equal(text, `channel "${named}" causes conflict with channels on server "first"`);
    assert.deepEqual(fixture.conflicts, []);
    assert.equal(await fixture.start("third", "elsewhere"), "");
  });
}

Deno.test("servers with disjoint channels coexist, and each knows its own", async () => {
  const fixture = new Fixture();
  assert.equal(await fixture.start("a", "foo.*", "bar"), "");
  assert.equal(await fixture.start("b", "foo", "foo.bar.*", "baz.>"), "");
  const own = fixture.make("c", "foo.*", "baz.>");
  const asked = ["foo.x", "foo", "foo.x.y", "baz", "baz.x.y"];
  assert.deepEqual(asked.map((name) => own.owns(name)), [true, false, false, false, true]);
});

Deno.test("a list larger than the maximum payload is split and every name is seen", async () => {
  const fixture = new Fixture();
  fixture.net.maxPayload = 1_024;
  const names = Array.from({ length: 200 }, (_, i) => `channel.${i}.${"x".repeat(i % 50)}`);
  assert.equal(await fixture.start("first", ...names), "");
  for (const name of [names[0]!, names[99]!, names[199]!]) {
    assert.match(await fixture.start("second", "other", name), /causes conflict with channels on server "first"$/);
  }
  const many = names.map((name) => `own.${name}`);
  const text = await fixture.start("third", ...many, names[120]!);
  assert.equal(text, `channel "${names[120]}" causes conflict with channels on server "first"`);
});

Deno.test("a single name larger than the maximum payload is refused", async () => {
  const fixture = new Fixture();
  fixture.net.maxPayload = 1_024;
  assert.equal(await fixture.start("a", "x".repeat(1_000)), "message payload too small to send channels list");
});

Deno.test("servers that become reachable compare again half a second later, and both report the conflict", async () => {
  const fixture = new Fixture();
  fixture.net.partition(["a"], ["b"]);
  assert.equal(await fixture.start("a", "foo", "bar"), "");
  assert.equal(await fixture.start("b", "bar"), "");
  fixture.net.heal();
  for (const tell of fixture.grown.values()) tell();
  await fixture.clock.advance(499);
  assert.deepEqual(fixture.conflicts, []);
  await fixture.clock.advance(100);
  assert.deepEqual(fixture.conflicts.sort(), [
    'a: Partitioning error: channel "bar" causes conflict with channels on server "b"',
    'b: Partitioning error: channel "bar" causes conflict with channels on server "a"',
  ]);
});

Deno.test("nothing is reported without a conflict, or after a stop", async () => {
  const fixture = new Fixture();
  assert.equal(await fixture.start("a", "foo"), "");
  assert.equal(await fixture.start("b", "bar"), "");
  for (const tell of fixture.grown.values()) tell();
  await fixture.clock.advance(5_000);
  const stopped = fixture.make("c", "foo");
  stopped.watch();
  fixture.grown.get("c")!();
  stopped.stop();
  await fixture.clock.advance(5_000);
  assert.deepEqual(fixture.conflicts, []);
});

Deno.test("requests that are malformed, empty, a server's own or without a reply subject are ignored", async () => {
  const fixture = new Fixture();
  assert.equal(await fixture.start("a", "foo"), "");
  const type = CtrlType.partitioning;
  const silent = [
    new Uint8Array(0),
    Uint8Array.of(0x0a, 0xff),
    CtrlMsg.encode({ type, serverId: "x", data: new Uint8Array(0) }),
    CtrlMsg.encode({ type, serverId: "x", data: Uint8Array.of(9, 0, 0x66) }),
    CtrlMsg.encode({ type, serverId: "x", data: Uint8Array.of(3) }),
    CtrlMsg.encode({ type: CtrlType.faultToleranceHeartbeat, serverId: "x", data: encodeLists(["foo"], 99)[0]! }),
    request("", "foo"),
    request("a", "foo"),
  ];
  for (const payload of silent) assert.deepEqual(await fixture.ask(payload), []);
  assert.deepEqual(await fixture.ask(request("x", "foo"), false), []);
  const [response] = await fixture.ask(request("x", "bar", "foo"));
  const { type: kind, serverId, data } = CtrlMsg.decode(response!, 0, response!.length);
  assert.deepEqual([kind, serverId, new TextDecoder().decode(data)], [type, "a", "foo"]);
  const [fine] = await fixture.ask(request("x", "bar"));
  assert.equal(CtrlMsg.decode(fine!, 0, fine!.length).data.length, 0);
});

Deno.test("servers know each other in any start order, and know which one stopped", async () => {
  const fixture = new Fixture();
  assert.equal(await fixture.start("a", "foo", "old.*"), "");
  assert.equal(await fixture.start("b", "bar"), "");
  assert.equal(await fixture.start("c", "baz"), "");
  await fixture.clock.advance(1_000);
  assert.deepEqual(fixture.known("a"), ["b serving bar", "c serving baz"]);
  assert.deepEqual(fixture.known("b"), ["a serving foo,old.*", "c serving baz"]);
  assert.deepEqual(fixture.known("c"), ["a serving foo,old.*", "b serving bar"]);
  fixture.servers.get("b")!.stop();
  await fixture.clock.settle();
  assert.deepEqual(fixture.known("a"), ["b stopped bar", "c serving baz"]);
});

Deno.test("a server that was killed is known until another one has some of its channels", async () => {
  const fixture = new Fixture();
  assert.equal(await fixture.start("a", "foo"), "");
  assert.equal(await fixture.start("b", "bar", "baz"), "");
  await fixture.kill("b");
  await fixture.clock.advance(60_000);
  assert.deepEqual(fixture.known("a"), ["b serving bar,baz"]);
  assert.equal(await fixture.start("b again", "bar"), "");
  await fixture.clock.settle();
  assert.deepEqual(fixture.known("a"), ["b again serving bar"]);
});

Deno.test("a server that replied too late for the comparison is known as soon as it replies", async () => {
  const fixture = new Fixture();
  assert.equal(await fixture.start("late", "foo"), "");
  fixture.net.delay = (from) => from === "late" ? 30_000 : 0;
  assert.equal(await fixture.start("b", "bar"), "");
  assert.deepEqual(fixture.known("b"), []);
  await fixture.clock.advance(31_000);
  assert.deepEqual(fixture.known("b"), ["late serving foo"]);
});

Deno.test("a refused server replaces no known server", async () => {
  for (const isSilent of [false, true]) {
    const fixture = new Fixture();
    if (isSilent) fixture.silent.add("refused");
    assert.equal(await fixture.start("a", "foo"), "");
    assert.equal(await fixture.start("b", "bar"), "");
    assert.match(await fixture.start("refused", "baz", "foo"), /conflict/);
    await fixture.clock.advance(1_000);
    assert.deepEqual(fixture.known("b"), ["a serving foo"]);
    assert.deepEqual(fixture.known("a"), ["b serving bar"]);
  }
});

Deno.test("servers without admin commands are known from their requests and replies, until they are gone", async () => {
  const fixture = new Fixture();
  fixture.silent.add("old").add("old again").add("newer");
  assert.equal(await fixture.start("old", "foo"), "");
  assert.equal(await fixture.start("a", "bar"), "");
  assert.deepEqual(fixture.known("a"), ["old silent "]);
  assert.equal(await fixture.start("newer", "baz"), "");
  await fixture.clock.advance(5_000);
  assert.deepEqual(fixture.known("a"), ["newer silent baz", "old silent "]);
  await fixture.kill("old");
  assert.equal(await fixture.start("old again", "foo"), "");
  await fixture.clock.advance(5_000);
  assert.deepEqual(fixture.known("a"), ["newer silent baz", "old again silent foo"]);
  assert.deepEqual(fixture.conflicts, []);
});

Deno.test("a server without admin commands may accept them after an upgrade", async () => {
  const fixture = new Fixture();
  fixture.silent.add("old");
  assert.equal(await fixture.start("old", "foo"), "");
  assert.equal(await fixture.start("a", "bar"), "");
  await fixture.kill("old");
  assert.equal(await fixture.start("new", "foo"), "");
  await fixture.clock.advance(5_000);
  assert.deepEqual(fixture.known("a"), ["new serving foo"]);
});

Deno.test("a long list of channels is learned completely", async () => {
  const fixture = new Fixture();
  fixture.net.maxPayload = 1_024;
  const names = Array.from({ length: 200 }, (_, i) => `channel.${i}`);
  assert.equal(await fixture.start("a", "foo"), "");
  assert.equal(await fixture.start("b", ...names), "");
  await fixture.clock.settle();
  assert.deepEqual(fixture.servers.get("a")!.servers[1]!.channels, names);
});

Deno.test("arbitrary bytes are handled without an error", async () => {
  const fixture = new Fixture();
  assert.equal(await fixture.start("a", "foo"), "");
  await fc.assert(
    fc.asyncProperty(fc.uint8Array({ maxLength: 40 }), async (bytes) => {
      const bus = fixture.net.connect("stranger");
      bus.publishRequest(subject, encoder.encode("nowhere"), bytes);
      bus.publishRequest(subject, encoder.encode("nowhere"), CtrlMsg.encode({ type: 4, serverId: "x", data: bytes }));
      await fixture.clock.settle();
      await bus.close();
    }),
    { numRuns: 200, seed: 1 },
  );
  assert.match(await fixture.start("b", "foo"), /causes conflict/);
});

const token = fc.constantFrom("a", "東", "*");
const pattern = fc.tuple(fc.array(token, { minLength: 1, maxLength: 3 }), fc.boolean())
  .map(([tokens, open]) => [...tokens, ...(open ? [">"] : [])].join("."));

/** All subjects of up to four tokens over two letters. */
function everySubject(): string[] {
  const all: string[] = [];
  for (let length = 1; length <= 4; length++) {
    for (let bits = 0; bits < 2 ** length; bits++) {
      all.push(Array.from({ length }, (_, i) => (bits >> i & 1) === 0 ? "a" : "東").join("."));
    }
  }
  return all;
}

Deno.test("patterns overlap exactly when some subject matches both", () => {
  const subjects = everySubject();
  const takes = (text: string, name: string) =>
    new RegExp(`^${text.replaceAll(".", "\\.").replaceAll("*", "[^.]+").replace(">", ".+")}$`).test(name);
  fc.assert(
    fc.property(pattern, pattern, (a, b) => {
      assert.equal(overlap(a, b), subjects.some((name) => takes(a, name) && takes(b, name)), `${a} ${b}`);
    }),
    { seed: 1 },
  );
});

Deno.test("lists of names survive encoding, and each part is within the size limit", () => {
  const names = fc.array(fc.string({ minLength: 1, maxLength: 30 }), { minLength: 1, maxLength: 50 });
  fc.assert(
    fc.property(names, fc.integer({ min: 200, max: 400 }), (list, sizeMax) => {
      const parts = encodeLists(list, sizeMax);
      assert.ok(parts.every((part) => part.length <= sizeMax));
      assert.deepEqual(parts.flatMap((part) => decodeList(part)!), list);
    }),
    { seed: 1 },
  );
});
