import assert from "node:assert/strict";
import { crc32 } from "node:zlib";
import { VirtualClock } from "../../../../tests/support/virtual/virtual_clock.ts";
import type { Inbound } from "../../../ports/message_bus.ts";
import type { ApiError } from "../../../protocol/jetstream/mod.ts";
import type { CopyProgress } from "../../../streaming/mod.ts";
import type { StoredCopies } from "./copy_evidence.ts";
import type { Connection } from "./mirror_origin.ts";
import { failure, type OriginConsumer } from "./mirror_protocol.ts";
import { MirrorSession, type OriginStatus, type SessionDependencies } from "./mirror_session.ts";
import { RecentCopies } from "./recent_copies.ts";

const encoder = new TextEncoder();
const decoder = new TextDecoder();

function inbound(reply: string, headers: string, data = ""): Inbound {
  const [headersStart, buffer] = [1 + reply.length, encoder.encode(`o${reply}${headers}${data}`)];
  const places = { subjectStart: 0, subjectEnd: 1, replyStart: 1, replyEnd: headersStart, headersStart };
  return { buffer, ...places, payloadStart: headersStart + headers.length, payloadEnd: buffer.length } as Inbound;
}

/** A message is from the second of its sequence. `events` has what the session has done since the last call. */
function fixture(own: Partial<OriginConsumer> = {}, { position = 0, isVerified = false, isMirror = false } = {}) {
  const [clock, recent] = [new VirtualClock(), new RecentCopies()];
  const status = { heardAt: undefined, pending: 0, error: undefined, objection: undefined, misses: 0 } as OriginStatus;
  const done: string[] = [];
  const probes = new Set<() => void>();
  const world = {
    copies: new Map() as StoredCopies | undefined,
    next: 0 as number | ApiError,
    stored: (callback: () => void) => callback(),
    client: {
      hasTwoLinks: false,
      deleteConsumer: (name: string) => done.push(`delete ${name}`),
      whenDrained: (callback: () => void) => (probes.add(callback), () => probes.delete(callback)),
    },
  };
  let [receive, number, session] = [undefined as ((message: Inbound) => void) | undefined, 0, {} as MirrorSession];
  const end = (event: string) => (done.push(event), session.close());
  const deps = {
    ...{ clock, recent, status, origin: { name: "O" } },
    bus: {
      subscribe: (
        _: string,
        handler: typeof receive,
      ) => (receive = handler, { unsubscribe: () => receive = undefined }),
      publish: () => done.push("reply"),
      publishAs: (...parts: Uint8Array[]) => done.push(`ack ${/Stream: (\d+)/.exec(decoder.decode(parts[3]))?.[1]}`),
    },
    api: { client: world.client, nextSequence: async (from: number) => (done.push(`next ${from}`), world.next) },
    sink: {
      isMirror,
      admits: () => true,
      push: ({ sequence }: { sequence: number }) => done.push(`store ${sequence}`),
      findCopies: async (sequences: number[]) => (done.push(`find ${sequences}`), world.copies),
      whenStored: (callback: () => void) => world.stored(callback),
    },
    reconnect: (error?: ApiError) => (status.error = error, end("reconnect")),
    restored: (how: string) => end(`restored ${how}`),
  } as unknown as SessionDependencies;
  const consumer = { name: "c", isDurable: true, mayReorder: false, start: 0, sequence: 0, pending: 9, ...own };
  const progress = { position, time: position * 1e6, atPosition: { time: position * 1e6, kind: "exact" } };
  const open = () => {
    number = 0;
    return session = new MirrorSession(deps, { consumer } as Connection, progress as CopyProgress, isVerified);
  };
  return {
    ...{ clock, recent, status, world, probes, open, session: open() },
    events: async () => (await clock.settle(), done.splice(0).join(", ")),
    problem: () => (status.error ?? status.objection)?.description ?? "",
    isSubscribed: () => receive !== undefined,
    send: (message: Inbound) => receive?.(message),
    lose: () => number++,
    drain: () => [...probes].forEach((callback) => (probes.delete(callback), callback())),
    deliver: (sequence: number, { second = sequence, pending = 0 } = {}) =>
      receive?.(inbound(`$JS.ACK.O.c.1.${sequence}.${++number}.${second}000000000.${pending}`, "", "data")),
    flow: (id: number) => receive?.(inbound(`$JS.FC.O.c.${id}`, "NATS/1.0 100\r\n\r\n")),
    heartbeat: (more = "") => receive?.(inbound("", `NATS/1.0 100\r\nNats-Last-Consumer: ${number}\r\n${more}\r\n`)),
  };
}

const stalledAt = (id: number) => `Nats-Consumer-Stalled: $JS.FC.O.c.${id}\r\n`;

Deno.test("a session reports the lag, and is closed without a trace", async () => {
  const { clock, status, session, deliver, heartbeat, events, probes, isSubscribed } = fixture();
  assert.deepEqual([status.pending, status.heardAt, session.isDurable], [9, clock.now(), true]);
  await clock.advance(5);
  deliver(1, { pending: 8 });
  deliver(1, { pending: 7 });
  assert.deepEqual([status.pending, status.heardAt, await events()], [8, clock.now(), "store 1"]);
  heartbeat();
  assert.equal(status.pending, 0);
  heartbeat(stalledAt(1));
  session.probe();
  assert.equal(probes.size, 2);
  session.close();
  assert.deepEqual([probes.size, clock.nextAt, isSubscribed()], [0, undefined, false]);
});

Deno.test("15 s of silence end a session only if nothing arrives before the probe's reply", async () => {
  const { clock, session, heartbeat, drain, probes, problem, events } = fixture();
  await clock.advance(1);
  for (let round = 0; round < 2; round++) {
    session.probe();
    heartbeat();
    assert.deepEqual([probes.size, problem()], [0, ""]);
    await clock.advance(10_000);
    heartbeat();
    await clock.advance(14_999);
    assert.equal(probes.size, 0);
    await clock.advance(1);
    assert.deepEqual([probes.size, problem()], [1, "timeout: no heartbeat from the origin for 15 s"]);
  }
  drain();
  assert.deepEqual([await events(), clock.nextAt], ["reconnect", undefined]);
});

Deno.test("an ack waits for the sink, is sent once, and not after the session", async () => {
  const { world, session, deliver, flow, heartbeat, events } = fixture();
  const waiting: (() => void)[] = [];
  world.stored = (callback) => void waiting.push(callback);
  deliver(1);
  flow(1);
  heartbeat(stalledAt(1));
  deliver(2);
  assert.equal(await events(), "store 1, store 2");
  for (const callback of waiting.splice(0)) callback();
  assert.equal(await events(), "ack 1");
  heartbeat(stalledAt(1));
  assert.equal(waiting.length, 1);
  session.close();
  waiting[0]!();
  assert.equal(await events(), "");
});

Deno.test("the times of copies are kept until the origin is known to have their ack", () => {
  const kept = ({ recent }: { recent: RecentCopies }) => [1, 2, 3].filter((each) => recent.timeOf(each) !== undefined);
  const [durable, ephemeral] = [fixture({ sequence: 0 }), fixture({ isDurable: false })];
  for (const each of [durable, ephemeral]) {
    for (const sequence of [1, 2]) each.deliver(sequence);
    each.flow(1);
    each.deliver(3);
    each.heartbeat(stalledAt(1));
  }
  assert.deepEqual([kept(durable), kept(ephemeral)], [[1, 2, 3], [3]]);
  durable.flow(2);
  assert.deepEqual(kept(durable), [3]);
  const resumed = fixture({ sequence: 2 });
  for (const sequence of [1, 2]) resumed.recent.add(sequence, 1);
  resumed.open();
  assert.deepEqual(kept(resumed), [2]);
});

Deno.test("a stall that outlasts a probe is reported, until the origin moves on", async () => {
  const { deliver, flow, heartbeat, drain, probes, problem, open, session } = fixture();
  flow(1);
  assert.equal(probes.size, 0);
  for (let i = 0; i < 2; i++) heartbeat(stalledAt(1));
  assert.deepEqual([probes.size, problem()], [1, ""]);
  drain();
  deliver(1);
  heartbeat(stalledAt(1));
  assert.equal(problem(), "");
  drain();
  heartbeat(stalledAt(1));
  assert.match(problem(), /^flow control replies do not reach/);
  session.close();
  open();
  assert.match(problem(), /^flow control replies do not reach/);
  heartbeat(stalledAt(2));
  drain();
  flow(3);
  assert.equal(problem(), "");
});

Deno.test("a second lost delivery in a row is reported, until a message or an idle heartbeat arrives", async () => {
  const { status, deliver, lose, heartbeat, problem, open } = fixture();
  for (const relief of [() => deliver(1), heartbeat]) {
    for (const expected of [/^$/, /does not arrive/]) {
      lose();
      heartbeat();
      open();
      assert.match(problem(), expected);
    }
    status.objection = failure("earlier");
    relief();
    assert.equal(problem(), "");
  }
});

Deno.test("a new session clears the error, and the objection only if the origin is verified", () => {
  for (const isVerified of [true, false]) {
    const { status, open, problem } = fixture({}, { isVerified });
    [status.error, status.objection] = [failure("error"), failure("objection")];
    open();
    assert.equal(problem(), isVerified ? "" : "objection");
  }
});

Deno.test("repeats are acknowledged only after their check, and what arrives meanwhile keeps its order", async () => {
  const { status, deliver, flow, events, problem } = fixture({}, { position: 2 });
  status.objection = failure("earlier");
  deliver(1);
  flow(1);
  deliver(2);
  flow(2);
  assert.deepEqual([await events(), problem()], ["reply, find 2, ack 2", ""]);
  const later = fixture({}, { position: 3 });
  later.world.copies = new Map([[2, { time: undefined, subject: "o", checksum: crc32("data") }]]);
  for (const sequence of [1, 2, 4, 5]) later.deliver(sequence);
  assert.equal(await later.events(), "find 1,2, store 4, store 5");
});

Deno.test("repeats that are refuted, unreadable or without evidence end the session", async () => {
  const outcome = async (options: object, act: (it: ReturnType<typeof fixture>) => void) => {
    const it = fixture({}, { position: 3, ...options });
    act(it);
    return `${await it.events()}: ${it.problem()}`;
  };
  assert.equal(
    await outcome({}, ({ deliver }) => deliver(3, { second: 9 })),
    "find 3, restored and has reused sequences up to 3: ",
  );
  const ending = (pending: number) => (it: ReturnType<typeof fixture>) => (it.deliver(1, { pending }), it.heartbeat());
  assert.equal(await outcome({}, ending(0)), "find 1, restored to before message 3: ");
  const objection = /^find 1, reconnect: nothing shows that the origin's messages 1 to 3 .*RESET.O.c'? '{"seq":4}'$/;
  assert.match(await outcome({}, ending(1)), objection);
  assert.match(await outcome({ isMirror: true }, ending(0)), objection);
  assert.match(await outcome({}, (it) => (it.world.copies = undefined, it.deliver(3))), /reconnect: .*cannot be read/);
  assert.equal(await outcome({}, (it) => (it.deliver(3, { second: 9 }), it.session.close())), "find 3: ");
});

Deno.test("a gap at an origin that may reorder is stored only if the origin confirms it", async () => {
  const cases = [
    [3, "next 1, store 3, store 4", /^$/],
    [2, "next 1, reconnect", /has message 2 but does not deliver it/],
    [failure("denied"), "next 1, reconnect", /^denied$/],
  ] as const;
  for (const [next, expected, text] of cases) {
    const { world, status, deliver, events, problem } = fixture({ isDurable: false, mayReorder: true });
    world.next = next;
    deliver(3);
    deliver(4);
    status.error = failure("the lookup is overdue");
    assert.equal(await events(), expected);
    assert.match(problem(), text);
  }
});

Deno.test("a delivery that cannot belong to the consumer ends the session, unless the origin has two links", async () => {
  const early = fixture({ isDurable: false, start: 4 }, { position: 3 });
  early.deliver(2);
  assert.match(early.problem(), /^the origin delivers sequence 2, but 3 is already stored here/);
  const restored = fixture();
  for (const second of [1, 2]) restored.deliver(1, { second });
  assert.equal(await restored.events(), "store 1, reconnect");
  const { world, send, events } = fixture({ isDurable: false });
  world.client.hasTwoLinks = true;
  for (const name of ["c", "c", "other"]) send(inbound(`$JS.ACK.O.${name}.1.1.1.1.0`, ""));
  send(inbound("", "NATS/1.0 409\r\n\r\n"));
  assert.equal(await events(), "store 1, delete other, reconnect");
});
