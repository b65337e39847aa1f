import assert from "node:assert/strict";
import { ampleMemory } from "../../../../tests/support/virtual/ample_memory.ts";
import { MachineDriver } from "../../../../tests/support/machine/machine_driver.ts";
import { MemoryNet } from "../../../../tests/support/virtual/memory_bus.ts";
import { RecordingLog } from "../../../../tests/support/recording_log.ts";
import { type OriginKind, ScriptedOrigin } from "../../../../tests/support/jetstream/scripted_origin.ts";
import { SeededRandom } from "../../../../tests/support/seeded_random.ts";
import { VirtualClock } from "../../../../tests/support/virtual/virtual_clock.ts";
import { type Journal, NotCommitted } from "../../../ports/journal.ts";
import type { StreamConfig } from "../../../protocol/jetstream/mod.ts";
import { MessageParts } from "../../../protocol/messages/message_headers.ts";
import { Nuid } from "../../../protocol/nuid.ts";
import { MARKS, type Operation } from "../../../protocol/operations/operations.ts";
import { StreamWrites } from "../../publish/mod.ts";
import { Mirrors } from "./mirrors.ts";
import { republishStored } from "../publish/republishing.ts";
import type { MessageStores } from "../read/stored_copy.ts";
import { refusalToGrow } from "../limits/stream_capacity.ts";

const CHANNEL = "$JS.copy";
const MIRROR = { mirror: { name: "O" } };
const SOURCE = { sources: [{ name: "O" }] };
const decoder = new TextDecoder();

/** A mirror or source of a scripted origin that holds the sequences `held`. */
async function fixture(kind: OriginKind, options: Partial<StreamConfig>, held: number[] = []) {
  const clock = new VirtualClock();
  const net = new MemoryNet(clock);
  const origin = new ScriptedOrigin(net, kind);
  origin.held = held;
  const driver = new MachineDriver();
  const { machine } = driver;
  /** The subject and the headers of each message that was stored. */
  const written: [string, string][] = [];
  const apply = (operation: Operation) => {
    if (operation.kind !== "publish") return machine.apply(operation, 1, driver.now);
    const { count, bytes, bounds } = machine.stage(operation, driver.channel(CHANNEL).last);
    for (let i = 0, parts = new MessageParts(); i < count; i++) {
      parts.find(bytes, bounds[i * MARKS]!, bounds[i * MARKS + 1]!);
      const text = (start: number, end: number) => decoder.decode(bytes.subarray(start, end));
      written.push([text(parts.subjectStart, parts.subjectEnd), text(parts.headersStart, parts.headersEnd)]);
    }
    return machine.apply(operation, 1, driver.now);
  };
  const hooks = { before: () => Promise.resolve(), after: () => {} };
  const commit = async (operations: readonly Operation[]) => {
    await hooks.before();
    const outcomes = operations.map(apply);
    hooks.after();
    return outcomes;
  };
  const storeLimits = { file: -1, memory: -1 };
  const bus = net.connect("hub");
  const writes = new StreamWrites(ampleMemory());
  writes.rules = {
    refusalToGrow: (stream, size) => refusalToGrow({ machine, storeLimits }, stream, size),
    republish: (publish, outcome) => republishStored({ bus, machine }, driver.channel(CHANNEL), publish, outcome),
  };
  const log = new RecordingLog();
  const copies = new Mirrors({
    writes,
    log,
    ...{ machine, clock, domain: "", bus, nuid: new Nuid(new SeededRandom(1)) },
    journal: { commit } as unknown as Journal,
    ...{ recorder: { channels: new Map() }, memory: ampleMemory() } as unknown as MessageStores,
  });
  const configure = async (more: Partial<StreamConfig>) => {
    driver.stream({ name: "copy", subjects: [], ...options, ...more }, CHANNEL);
    copies.changed(CHANNEL);
    await clock.settle();
  };
  copies.lead();
  await configure({});
  const stored = () => driver.channel(CHANNEL).stream!.index!.sequences();
  type Status = { lag: number; error?: { description: string } };
  const status = () => {
    const { mirror, sources } = copies.shown(CHANNEL) as { mirror?: Status; sources?: Status[] };
    return mirror ?? sources![0]!;
  };
  return { clock, net, origin, hooks, storeLimits, written, configure, stored, status, copies, log };
}

Deno.test("a mirror keeps the origin's sequences, and reconnects where a delivery was lost", async () => {
  const { clock, origin, stored } = await fixture("limits", MIRROR, [2, 3, 6, 7, 8]);
  origin.deliver([2, 3, 6]);
  origin.lose();
  origin.deliver([8]);
  await clock.advance(1);
  assert.deepEqual([stored(), origin.starts], [[2, 3, 6], [1, 7]]);
  origin.deliver([7]);
  origin.lose();
  origin.heartbeat();
  await clock.advance(1);
  assert.deepEqual([stored(), origin.starts], [[2, 3, 6, 7], [1, 7, 8]]);
});

Deno.test("an origin that reports no history is asked for its end and for the message at the position", async () => {
  const cases = [
    [[1, 2, 3], "1970-01-01T00:00:00.000002Z", /^$/],
    [[3], "1970-01-01T00:00:01Z", /^$/],
    [[1, 2, 3], "1970-01-01T00:00:01Z", /message 2 is not the one that is stored here/],
    [[2, 3], "1970-01-01T00:00:01Z", /message 2 is not the one that is stored here/],
    [[1], undefined, /ends before message 2/],
  ] as const;
  for (const [held, time, expected] of cases) {
    const { clock, origin, status } = await fixture("limits", SOURCE, [1, 2]);
    origin.exportInfo();
    origin.deliver([1, 2]);
    await clock.advance(1);
    origin.held = [...held];
    origin.storedAt = time;
    origin.lose();
    origin.heartbeat();
    await clock.advance(1);
    assert.equal(origin.starts.at(-1), 3);
    assert.match(status().error?.description ?? "", expected);
  }
});

Deno.test("a delivery that is lost again and again is reported until it arrives or leaves the origin", async () => {
  for (const arrives of [true, false]) {
    const { clock, origin, stored, status } = await fixture("limits", SOURCE, [1, 2, 3]);
    const errors = [];
    origin.deliver([1]);
    for (const next of [() => origin.deliver([3]), () => origin.heartbeat(), () => origin.deliver([3])]) {
      origin.lose();
      next();
      await clock.advance(1_000);
      errors.push(/does not arrive: a deny list/.test(status().error?.description ?? ""));
    }
    assert.deepEqual([errors, stored(), origin.starts], [[false, true, true], [1], [1, 2, 2, 2]]);
    if (arrives) origin.deliver([2]);
    else origin.heartbeat();
    await clock.settle();
    assert.equal(status().error, undefined);
  }
});

Deno.test("a work queue gets its ack only after the commit, and the lag counts what is not stored", async () => {
  const { clock, origin, hooks, stored, status } = await fixture("work queue", SOURCE, [1, 2, 3, 4, 5]);
  assert.equal(status().lag, 5);
  const commit = Promise.withResolvers<void>();
  hooks.before = () => commit.promise;
  origin.deliver([1, 2]);
  origin.requestFlowControl();
  origin.deliver([3]);
  await clock.advance(1_000);
  assert.deepEqual([origin.acks, status().lag], [[], 5]);
  commit.resolve();
  await clock.settle();
  assert.deepEqual([stored(), origin.acks, status().lag], [[1, 2, 3], [2], 2]);
  origin.held = [];
  origin.heartbeat();
  await clock.settle();
  assert.equal(status().lag, 0);
});

Deno.test("if flow control replies have no effect, a copy says so, and continues unless they are its acks", async () => {
  for (const [kind, starts] of [["limits", [1, 3]], ["work queue", [1]]] as const) {
    const { clock, origin, status } = await fixture(kind, SOURCE, [1, 2, 3]);
    origin.deliver([1, 2]);
    origin.requestFlowControl();
    await clock.advance(5_000);
    // These were sent before the reply could arrive.
    for (let i = 0; i < 3; i++) origin.stalledHeartbeat();
    await clock.advance(5_000);
    assert.deepEqual([origin.starts, status().error], [[1], undefined]);
    origin.stalledHeartbeat();
    await clock.advance(1_000);
    assert.deepEqual(origin.starts, starts);
    assert.match(status().error?.description ?? "", /\$JS\.FC\.>/);
    origin.heartbeat();
    await clock.advance(1);
    assert.equal(status().error, undefined);
  }
});

Deno.test("a commit with an unknown outcome is repeated without a duplicate", async () => {
  const { clock, origin, hooks, stored } = await fixture("work queue", SOURCE, [1, 2, 3]);
  hooks.after = () => {
    throw new NotCommitted("unknown", "the leader may have changed");
  };
  origin.deliver([1, 2, 3]);
  origin.requestFlowControl();
  await clock.advance(1_000);
  assert.deepEqual([stored(), origin.acks], [[1, 2, 3], [3]]);
});

Deno.test("a full stream neither skips nor acknowledges a message, and continues when it has space", async () => {
  const full = { ...SOURCE, discard: "new", max_bytes: 500 } as const;
  const { clock, origin, configure, stored, status } = await fixture("work queue", full, [1, 2]);
  origin.deliver([1], { data: "x".repeat(600) });
  origin.deliver([2]);
  origin.requestFlowControl();
  await clock.advance(5_000);
  assert.deepEqual([stored(), origin.acks, status().lag], [[], [], 2]);
  assert.match(status().error!.description, /maximum bytes exceeded/);
  await configure({ max_bytes: -1 });
  await clock.advance(5_000);
  assert.deepEqual([stored(), origin.acks, status().error], [[1, 2], [2], undefined]);
});

Deno.test("a copy waits while the server's storage limit is reached", async () => {
  const { clock, origin, storeLimits, stored, status } = await fixture("limits", MIRROR, [1]);
  storeLimits.file = 1;
  origin.deliver([1]);
  await clock.advance(5_000);
  assert.deepEqual(stored(), []);
  assert.match(status().error!.description, /insufficient resources/);
  storeLimits.file = -1;
  await clock.advance(5_000);
  assert.deepEqual(stored(), [1]);
});

Deno.test("a message above max_msg_size blocks the copy until the origin no longer has it", async () => {
  const { clock, origin, stored, status } = await fixture("limits", { ...MIRROR, max_msg_size: 10 }, [1, 2]);
  origin.deliver([1], { data: "x".repeat(11) });
  origin.deliver([2]);
  await clock.settle();
  assert.deepEqual([stored(), status().lag], [[], 2]);
  assert.match(status().error!.description, /raise max_msg_size, or delete message 1/);
  origin.held = [2];
  await clock.advance(1_000);
  origin.deliver([2]);
  await clock.settle();
  assert.deepEqual([stored(), status().error], [[2], undefined]);
});

Deno.test("a gap after a flow control request of the first release is read again", async () => {
  const { clock, origin, stored } = await fixture("first release", MIRROR, [1, 3, 4, 5]);
  origin.deliver([1, 3]);
  origin.requestFlowControl();
  await clock.settle();
  // The new message hides the skipped one in the pending count.
  origin.held.push(6);
  origin.deliver([5, 4]);
  await clock.advance(1);
  assert.deepEqual([stored(), origin.starts, origin.deleted.length], [[1, 3], [1, 4], 2]);
});

Deno.test("the first release must confirm a gap that its pending count does not explain", async () => {
  const { clock, origin, stored, status } = await fixture("first release", MIRROR, [1]);
  origin.deliver([1]);
  origin.held.push(3, 4);
  origin.deliver([3, 4]);
  await clock.settle();
  assert.deepEqual(stored(), [1, 3, 4]);
  origin.held.push(5, 6);
  origin.deliver([6]);
  await clock.advance(1);
  origin.deliver([6]);
  await clock.settle();
  assert.deepEqual(stored(), [1, 3, 4]);
  assert.match(status().error!.description, /has message 5 but does not deliver it/);
});

Deno.test("an origin that rejects the sourcing field is asked again without it", async () => {
  const { clock, origin, stored } = await fixture("nats-server 2.12", MIRROR, [1]);
  origin.deliver([1]);
  await clock.settle();
  assert.deepEqual([stored(), origin.created[0]!.name], [[1], undefined]);
});

Deno.test("an origin that was recreated is reported", async () => {
  const { clock, origin, stored, status } = await fixture("limits", MIRROR, [1, 2]);
  origin.deliver([1, 2]);
  await clock.advance(16_000);
  origin.deliver([1]);
  await clock.settle();
  assert.deepEqual(stored(), [1, 2]);
  assert.match(status().error!.description, /recreated or restored/);
});

Deno.test("copying continues after a day without a connection", async () => {
  const { clock, net, origin, stored, status } = await fixture("limits", MIRROR, [1, 2]);
  origin.deliver([1]);
  await clock.settle();
  net.reaches = () => false;
  await clock.advance(24 * 3_600_000);
  assert.match(status().error!.description, /timeout/);
  net.heal();
  await clock.advance(15_000);
  origin.deliver([2]);
  await clock.settle();
  assert.deepEqual([stored(), origin.starts], [[1, 2], [1, 2]]);
});

/** Makes the link from the origin carry 50 kbit/s. */
function slowDown(net: MemoryNet): void {
  let busyUntil = 0;
  net.fate = (from, _to, _subject, payload) => {
    if (from !== "origin") return undefined;
    busyUntil = Math.max(busyUntil, net.clock.now()) + payload.length / 6.25;
    return [{ payload, delay: busyUntil - net.clock.now(), inOrder: true }];
  };
}

Deno.test("messages that take minutes to arrive are sent once, and a loss is still noticed", async () => {
  const { clock, net, origin, stored, status } = await fixture("limits", MIRROR, [1, 2, 3]);
  slowDown(net);
  origin.deliver([1, 2], { data: "x".repeat(net.maxPayload) });
  await clock.advance(100_000);
  assert.match(status().error!.description, /no heartbeat/);
  await clock.advance(240_000);
  assert.deepEqual([stored(), origin.starts, status().error], [[1, 2], [1], undefined]);
  origin.lose();
  await clock.advance(15_000);
  assert.equal(origin.starts.at(-1), 3);
});

Deno.test("a reply that waits behind other traffic is accepted, and the next consumer outlasts that delay", async () => {
  const { clock, net, origin, configure } = await fixture("limits", SOURCE);
  net.delay = (from) => from === "origin" ? 600_000 : 0;
  await configure({ sources: [{ name: "O", filter_subject: "o.x" }] });
  await clock.advance(610_000);
  assert.equal(origin.created.length, 2);
  // The origin sends no heartbeat, as if it had deleted the inactive consumer.
  await clock.advance(1_300_000);
  assert.deepEqual(origin.created.map((each) => each.inactive_threshold / 1e9), [30, 30, 4_800]);
});

Deno.test("a lost request is repeated once the origin has answered a probe", async () => {
  const { clock, net, origin, configure } = await fixture("limits", SOURCE);
  net.loses = () => true;
  await configure({ sources: [{ name: "O", filter_subject: "o.x" }] });
  net.loses = () => false;
  await clock.advance(6_000);
  assert.equal(origin.created.length, 2);
});

Deno.test("a source uses the subject with its filter if a permission drops requests to the other", async () => {
  const { clock, net, origin, configure, stored } = await fixture("limits", SOURCE, [1]);
  net.fate = (_from, _to, subject) => subject === "$JS.API.CONSUMER.CREATE.O" ? [] : undefined;
  await configure({ sources: [{ name: "O", filter_subject: "o.*" }] });
  await clock.advance(6_000);
  origin.deliver([1]);
  await clock.settle();
  assert.deepEqual(stored(), [1]);
});

Deno.test("sealing a stream stops the copy and deletes the durable consumer, also after an outage", async () => {
  const { clock, net, origin, configure, stored } = await fixture("work queue", SOURCE, [1]);
  net.reaches = () => false;
  await configure({ sealed: true });
  await clock.advance(60_000);
  net.heal();
  origin.deliver([1]);
  await clock.advance(60_000);
  assert.deepEqual([stored(), origin.deleted], [[], [origin.created[0]!.name]]);
});

Deno.test("copies are transformed and republished, and lose the conditions of their publisher", async () => {
  const { clock, net, origin, written } = await fixture("limits", {
    sources: [{ name: "O", subject_transforms: [{ src: "o.>", dest: "a.>" }] }],
    subject_transform: { src: "a.>", dest: "b.>" },
    republish: { src: ">", dest: "r.>" },
  }, [1]);
  const heard: string[] = [];
  net.connect("client").subscribe("r.>", (m) => void heard.push(decoder.decode(m.buffer.subarray(0, m.subjectEnd))));
  origin.deliver([1], { headers: "NATS/1.0\r\nNats-Expected-Stream: O\r\nA: b\r\nNats-Stream-Source: P 9\r\n\r\n" });
  await clock.settle();
  assert.deepEqual([written[0]![0], heard], ["b.x", ["r.b.x"]]);
  assert.match(written[0]![1], /^NATS\/1.0\r\nA: b\r\nNats-Stream-Source: O:\w+ 1\r\n\r\n$/);
});

Deno.test("a malformed delivery or flow control request has no effect", async () => {
  const { clock, net, origin, stored } = await fixture("limits", MIRROR, [1]);
  let replies = 0;
  net.connect("client").subscribe("other", () => void replies++);
  origin.send("status", "other", "NATS/1.0 100 FlowControl Request\r\n\r\n");
  origin.send("o.x", "$JS.ACK.O.c.1.1.1.never.0", "", "data");
  await clock.advance(1_000);
  assert.deepEqual([stored(), replies, origin.starts], [[], 0, [1, 1]]);
});

Deno.test("many sources start in groups, and one that is removed before its turn never starts", async () => {
  const sources = Array.from({ length: 1_100 }, (_, i) => ({ name: "O", filter_subject: `o.${i}` }));
  const { clock, origin, configure } = await fixture("work queue", { sources });
  assert.equal(origin.created.length, 10);
  await configure({ sources: sources.slice(-2) });
  await clock.advance(1_200);
  assert.deepEqual([origin.created.length, new Set(origin.deleted).size], [12, 1_098]);
});

Deno.test("a copy waits for a while if a known origin withholds its info", async () => {
  const { clock, net, origin, status } = await fixture("limits", SOURCE, [1]);
  origin.exportInfo("1970-01-01T00:00:00.000001Z");
  origin.storedAt = "1970-01-01T00:00:00.000001Z";
  origin.deliver([1]);
  const reconnect = async (time: number) => {
    origin.lose();
    origin.heartbeat();
    await clock.advance(time);
  };
  await reconnect(1_000);
  net.fate = (_from, _to, subject) => subject.includes("STREAM.INFO") ? [] : undefined;
  await reconnect(0);
  const errors = [];
  for (let i = 0; i < 600; i++, await clock.advance(1_000)) errors.push(status().error?.description);
  const [first, end] = [errors.findIndex((each) => /STREAM.INFO/.test(each ?? "")), errors.lastIndexOf(undefined)];
  assert.ok(errors.slice(first, first + 100).every((each) => each !== undefined), "it waits");
  assert.ok(first >= 0 && end > first, "it continues");
});

Deno.test("a follower copies nothing and deletes nothing, and a leader resumes at the position", async () => {
  const sources = [{ name: "O" }, ...Array.from({ length: 20 }, (_, i) => ({ name: "O", filter_subject: `x.${i}` }))];
  const many = await fixture("work queue", { sources });
  many.copies.follow();
  await many.clock.advance(60_000);
  assert.equal(many.origin.created.length, 10);
  const { clock, net, origin, copies, configure, stored, status } = await fixture("work queue", SOURCE, [1, 2]);
  origin.deliver([1]);
  await clock.advance(1);
  copies.follow();
  origin.deliver([2]);
  await configure({});
  await clock.advance(60_000);
  assert.deepEqual([stored(), origin.created.length, status()], [[1], 1, { name: "O", lag: 0, active: -1, seq: 1 }]);
  assert.equal(await copies.startOver(CHANNEL, { name: "O" }, "id"), "it is not being copied");
  copies.lead();
  await configure({});
  assert.ok(origin.created.length > 1);
  net.fate = () => [];
  await configure({ sealed: true });
  copies.follow();
  net.fate = () => undefined;
  await clock.advance(60_000);
  assert.deepEqual(origin.deleted, []);
});

Deno.test("a source that is added again keeps the consumer that was yet to be deleted", async () => {
  const { clock, net, origin, configure } = await fixture("work queue", SOURCE);
  net.fate = () => [];
  await configure({ sources: [{ name: "P" }] });
  net.fate = () => undefined;
  await configure({});
  await clock.advance(60_000);
  assert.deepEqual(origin.deleted, []);
});

Deno.test("an update takes effect in a new session, and an unchanged source keeps its own", async () => {
  const source = (deliver: string) => ({ sources: [{ name: "O", external: { api: "$JS.API", deliver } }] });
  const { clock, origin, configure, stored } = await fixture("limits", source("a"), [1]);
  for (const deliver of ["a", "b", "b"]) await configure(source(deliver));
  origin.deliver([1]);
  await clock.advance(1);
  assert.deepEqual([origin.created.map(({ deliver_subject }) => deliver_subject[0]), stored()], [["a", "b"], [1]]);
  await configure({ ...source("b"), sealed: true });
  await clock.advance(60_000);
  assert.equal(origin.created.length, 2);
});

Deno.test("a refused commit is reported if the store is at fault, and repeated with a backoff", async () => {
  for (const code of ["store", "too-large", "busy"] as const) {
    const { clock, origin, hooks, stored, status } = await fixture("limits", MIRROR, [1, 2]);
    const [times, begin] = [[] as number[], clock.now()];
    hooks.before = async () => {
      if (times.push(clock.now() - begin) !== 9) throw new NotCommitted(code, "the cause");
    };
    origin.deliver([1, 2]);
    await clock.advance(7_200);
    assert.deepEqual([times, stored()], [[0, 50, 150, 350, 750, 1_550, 3_150, 5_150, 7_150, 7_150, 7_200], [1]]);
    assert.equal(/the cause/.test(status().error?.description ?? ""), code !== "busy");
  }
});

Deno.test("a source starts over once for each request, and not while it stores messages", async () => {
  const { clock, origin, hooks, copies, log, stored } = await fixture("limits", SOURCE, [1]);
  const startOver = async (id: string) => {
    const result = copies.startOver(CHANNEL, { name: "O" }, id);
    await clock.advance(1_000);
    return result;
  };
  const { promise, resolve } = Promise.withResolvers<void>();
  hooks.before = () => promise;
  origin.deliver([1]);
  await clock.advance(1);
  assert.match(await startOver("a") ?? "", /^it is storing messages/);
  resolve();
  await clock.advance(1);
  assert.deepEqual([await startOver("a"), await startOver("a")], [undefined, undefined]);
  origin.deliver([1]);
  await clock.advance(1);
  assert.deepEqual([stored(), origin.starts], [[1, 2], [1, 1]]);
  assert.equal(log.count(/^WRN Stream "copy": its source "O" was reset.* after message 1,/), 1);
});

Deno.test("removed messages and an unverified position are logged once, and reported for an hour", async () => {
  const { clock, net, origin, copies, log } = await fixture("limits", MIRROR, [1]);
  const reconnect = async (held: number[]) => {
    origin.held = held;
    origin.lose();
    origin.heartbeat();
    await clock.advance(10_000);
  };
  const doubts = () => {
    const { mirror } = copies.shown(CHANNEL, { withDoubts: true }) as { mirror: Record<string, unknown> };
    return [mirror.missed, mirror.unverified];
  };
  origin.deliver([1]);
  for (let i = 0; i < 2; i++) await reconnect([1]);
  assert.deepEqual([doubts(), log.count(/cannot be verified.* up to 1 .* seal this one$/)], [[0, 1], 1]);
  origin.exportInfo("1970-01-01T00:00:00.000001Z");
  for (const first of [3, 3, 4]) await reconnect([first]);
  origin.deliver([4]);
  await reconnect([8]);
  assert.deepEqual([doubts(), log.lines.map((line) => /removed (\d)/.exec(line)?.[1]).join("")], [[5, 1], "123"]);
  net.fate = () => [];
  await clock.advance(3_600_000);
  assert.deepEqual(doubts(), [0, 0]);
});
