import assert from "node:assert/strict";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { silentLog } from "../../ports/log.ts";
import { StoreFailed } from "../../ports/store.ts";
import { LeaseQueue } from "../replica/lease_queue.ts";
import { Deliverer } from "./deliverer.ts";

interface Messages {
  read(...range: unknown[]): unknown;
}

/** A deliverer whose dependencies only record their calls. */
function lonely() {
  const clock = new VirtualClock();
  const outbound = {
    leading: true,
    holdsLease: true,
    perform() {},
    whenLeased: (act: () => void): void => queue.run(act),
  };
  const queue = new LeaseQueue(outbound, clock);
  const rounds: string[] = [];
  const channel: { messages: object } = { messages: { first: 1 } };
  const bus: { publish?: (inbox: Uint8Array, buffer: Uint8Array) => boolean } = {};
  const read = (name: string, ...more: unknown[]) =>
    (parts.recorder.channels.get(name)!.messages as Messages).read(...more);
  const parts = {
    reader: { read },
    clock,
    outbound,
    machine: { deliver: (name: string) => rounds.push(name), takeEffects: () => [] },
    recorder: { channels: new Map([["foo", channel], ["bar", channel]]), policy: { mayDeliver: () => true } },
    bus,
    log: silentLog,
    refusals: { error() {} },
  };
  return { clock, outbound, rounds, parts, deliverer: new Deliverer(parts as never) };
}

Deno.test("deliveries that the lease forbids are made once it is renewed", async () => {
  const { clock, outbound, rounds, deliverer } = lonely();
  outbound.holdsLease = false;
  deliverer.channels(["foo"]);
  deliverer.channels(["foo", "bar"]);
  await clock.advance(500);
  assert.deepEqual(rounds, []);
  outbound.holdsLease = true;
  await clock.advance(20);
  assert.deepEqual(rounds, ["foo", "bar"]);
  await clock.advance(500);
  assert.deepEqual(rounds, ["foo", "bar"]);
  assert.equal(clock.nextAt, undefined);
});

Deno.test("held deliveries precede new ones once the lease is renewed, and their ack wait begins then", async () => {
  const { clock, outbound, rounds, parts, deliverer } = lonely();
  const late: string[] = [];
  Object.assign(parts.machine, { sentLate: (...[, sequences, now]: unknown[]) => late.push(`${sequences} at ${now}`) });
  parts.recorder.channels.set("foo", {
    messages: {
      first: 1,
      read: (from: number, to: number, _bytes: number, visit: Visit) => {
        for (let sequence = from; sequence <= to; sequence++) visit(sequence, new Uint8Array([sequence]), 0, 1);
        return to + 1;
      },
    },
  });
  parts.bus.publish = (_inbox, buffer) => rounds.push(`sent ${buffer[0]}`) > 0;
  outbound.holdsLease = false;
  const pending = new Set([1, 2, 3]);
  const waiting = { ...subscription, pending };
  deliverer.deliver({ kind: "deliver", subscription: waiting, sequences: [1, 3], counts: [1, 1] } as never);
  await clock.advance(5);
  // Acknowledged meanwhile: it does not come again.
  pending.delete(3);
  outbound.holdsLease = true;
  deliverer.channels(["foo"]);
  deliverer.deliver({ kind: "deliver", subscription: waiting, sequences: [2] } as never);
  assert.deepEqual(rounds, []);
  await clock.advance(0);
  assert.deepEqual(rounds, ["sent 1", "sent 2", "foo"]);
  assert.deepEqual(late, ["1 at 5", "2 at 5"]);
});

Deno.test("after a large send, the next one waits until the subscriber has caught up", async () => {
  const { rounds, parts, deliverer } = lonely();
  const megabyte = new Uint8Array(1024 * 1024);
  parts.recorder.channels.set("foo", {
    messages: {
      read: (from: number, _to: number, _bytes: number, visit: Visit) =>
        from + Number(visit(from, megabyte, 0, megabyte.length)),
    },
  });
  const taken = Promise.withResolvers<void>();
  const waits = [taken.promise, undefined];
  Object.assign(parts.bus, {
    publish: () => rounds.push("sent") > 0,
    caughtUp: () => waits.shift(),
  });
  deliverer.deliver({ kind: "deliver", subscription, sequences: [1, 2, 3] } as never);
  await settled();
  assert.deepEqual(rounds, ["sent"]);
  taken.resolve();
  await settled();
  assert.deepEqual(rounds, ["sent", "sent", "sent"]);
});

Deno.test("deliveries of a server that does not lead are forgotten", async () => {
  const { clock, outbound, rounds, deliverer } = lonely();
  outbound.holdsLease = false;
  deliverer.channels(["foo"]);
  outbound.leading = false;
  deliverer.forget();
  deliverer.channels(["bar"]);
  await clock.advance(500);
  outbound.leading = outbound.holdsLease = true;
  await clock.advance(500);
  assert.deepEqual(rounds, []);
});

/** Resolves when all ready promise callbacks have run. */
const settled = () => new Promise((resolve) => setTimeout(resolve));

const subscription = {
  channel: { name: "foo" },
  initialised: true,
  pending: new Map(),
  inboxBytes: new Uint8Array(),
};

type Visit = (sequence: number, buffer: Uint8Array, start: number, end: number) => boolean;

/** Sets up an asynchronous store whose messages contain their own sequences. */
function slow(parts: ReturnType<typeof lonely>["parts"], read: (from: number, to: number, visit: Visit) => number) {
  const later = async (from: number, to: number, _bytes: number, visit: Visit) => read(from, to, visit);
  parts.recorder.channels.set("foo", { messages: { first: 1, read: later } });
  const undelivered: number[][] = [];
  Object.assign(parts.machine, { undelivered: (_: unknown, sequences: number[]) => undelivered.push(sequences) });
  return undelivered;
}

Deno.test("what cannot be sent is not read from a slow store again and again", async () => {
  const { deliverer, parts } = lonely();
  let reads = 0;
  const undelivered = slow(parts, (from, _to, visit) => {
    // Otherwise this would never end.
    if (++reads < 5) visit(from, new Uint8Array([from]), 0, 1);
    return from + 1;
  });
  parts.bus.publish = () => false;
  deliverer.deliver({ kind: "deliver", subscription, sequences: [1, 2] } as never);
  await settled();
  assert.deepEqual([reads, undelivered], [1, [[1, 2]]]);
});

Deno.test("what was sent before a slow store failed is not sent again", async () => {
  const { deliverer, parts } = lonely();
  const undelivered = slow(parts, (from, to, visit) => {
    if (from > 2) throw new StoreFailed("full", "away");
    for (let sequence = from; sequence <= to; sequence++) visit(sequence, new Uint8Array([sequence]), 0, 1);
    return to + 1;
  });
  parts.bus.publish = () => true;
  deliverer.deliver({ kind: "deliver", subscription, sequences: [1, 2, 4, 5] } as never);
  await settled();
  assert.deepEqual(undelivered, [[4, 5]]);
});

Deno.test("removed messages do not stay pending, even if later ones are unreadable", async () => {
  const { deliverer, parts } = lonely();
  const undelivered = slow(parts, (_from, _to, visit) => {
    visit(2, new Uint8Array([2]), 0, 1);
    throw new StoreFailed("full", "away");
  });
  const missing: number[] = [];
  Object.assign(parts.machine, { missing: (_: unknown, sequence: number) => missing.push(sequence) });
  parts.bus.publish = () => true;
  deliverer.deliver({ kind: "deliver", subscription, sequences: [1, 2, 3] } as never);
  await settled();
  assert.deepEqual([missing, undelivered], [[1], [[3]]]);
});

Deno.test("a slow read is delivered before later messages", async () => {
  const { deliverer, parts } = lonely();
  const sent: number[] = [];
  const reads: (() => void)[] = [];
  const channel = {
    messages: {
      first: 1,
      read: async (from: number, to: number, _bytes: number, visit: (...message: unknown[]) => boolean) => {
        // The first read takes longer than all that follow.
        if (from === 1) await new Promise<void>((resolve) => reads.push(resolve));
        for (let sequence = from; sequence <= to; sequence++) visit(sequence, new Uint8Array([sequence]), 0, 1);
        return to + 1;
      },
    },
  };
  parts.recorder.channels.set("foo", channel);
  parts.bus.publish = (_inbox, buffer) => sent.push(buffer[0]!) > 0;
  const deliver = (...sequences: number[]) => deliverer.deliver({ kind: "deliver", subscription, sequences } as never);
  deliver(1, 2);
  deliver(3);
  deliver(4, 5);
  await settled();
  assert.deepEqual(sent, []);
  reads[0]!();
  await settled();
  assert.deepEqual(sent, [1, 2, 3, 4, 5]);
});
