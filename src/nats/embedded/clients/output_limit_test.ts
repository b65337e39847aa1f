/** The output of many clients together, with real outboxes on connections that the test drains. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { SeededRandom } from "../../../../tests/support/seeded_random.ts";
import { VirtualClock } from "../../../../tests/support/virtual/virtual_clock.ts";
import type { Connection } from "../../../ports/network.ts";
import { MemoryBudget } from "../../../protocol/memory_budget.ts";
import { fixedBuffer } from "../../../protocol/memory_buffers.ts";
import { LARGE_SLAB, Outbox, Slabs } from "../output/mod.ts";
import { OutputLimit } from "./output_limit.ts";

const LIMIT = 8_000_000, MB = 1024 * 1024;

class Reader {
  closed = false;
  heldBack: Promise<void> | undefined;
  readonly outbox: Outbox;
  holds = 0;
  readonly got: Buffer[] = [];
  #finish: (() => void) | undefined;

  constructor(readonly id: number, readonly server: Server) {
    const write = (bytes: Uint8Array) =>
      new Promise<void>((resolve) => this.#finish = () => (this.got.push(Buffer.from(bytes)), resolve()));
    this.outbox = new Outbox({ write } as Connection, server.slabs, server.clock, { writeFailed() {} });
    server.sessions.set(id, this);
  }

  holdNextFrame(ready: Promise<void>) {
    this.holds++;
    this.heldBack = ready;
  }

  send(head: string, payload: Uint8Array): void {
    this.server.output.check();
    if (this.closed) return;
    this.outbox.write(Buffer.from(head));
    if (this.outbox.shares(payload.length)) this.outbox.share(payload);
    else this.outbox.write(payload);
    this.outbox.flush();
  }

  async read(writes = Infinity): Promise<void> {
    for (let finish; writes-- > 0 && (finish = this.#finish) !== undefined; await null, await null) {
      this.#finish = undefined;
      finish();
    }
  }

  close(): void {
    this.closed = true;
    this.outbox.close();
    this.server.sessions.delete(this.id);
  }
}

function ledgerWith(limit: number) {
  return { pool: 1, roomForBuffers: 1, buffers: { output: fixedBuffer(limit) } };
}

class Server {
  readonly clock = new VirtualClock();
  readonly slabs = new Slabs();
  readonly sessions = new Map<number, Reader>();
  memory: Pick<MemoryBudget, "pool" | "roomForBuffers"> = ledgerWith(LIMIT);
  readonly limits = { maxPending: LIMIT };
  readonly turn: { source?: Reader | undefined } = {};
  readonly violations = { error() {} };
  readonly options = {};
  readonly output = new OutputLimit(this as never);
  #nextId = 0;
  slowConsumer(): void {}
  reclaimIfGrown(): void {}

  async readers(count: number): Promise<Reader[]> {
    await this.clock.advance(1);
    return Array.from({ length: count }, () => new Reader(this.#nextId++, this));
  }
}

function payloadOf(seed: number, size = 250_000): Uint8Array {
  // Only one byte differs, which the hash does not sample.
  return new Uint8Array(size).fill(seed, 101, 102);
}

Deno.test("one payload for many clients is held once, and closes nobody", async () => {
  const server = new Server();
  const readers = await server.readers(100);
  for (const reader of readers) reader.send(`to ${reader.id}`, payloadOf(1));
  assert.deepEqual([server.sessions.size, server.slabs.payloads.bytes], [100, 250_000]);
  assert.equal(server.output.wait(0), undefined);
  for (const reader of readers) {
    await reader.read();
    assert.ok(Buffer.concat(reader.got).equals(Buffer.concat([Buffer.from(`to ${reader.id}`), payloadOf(1)])));
  }
  assert.equal(server.slabs.payloads.bytes, 0);
});

Deno.test("reads and publishers wait while many clients lag, until those have caught up", async () => {
  const server = new Server();
  const readers = await server.readers(40);
  const publisher = server.turn.source = readers[39]!;
  let served = 0;
  while (server.output.wait(0) === undefined) readers[served]!.send("", payloadOf(served++));
  assert.ok(served >= 12 && served <= 20, `${served} clients`);
  // A publisher is held back once it has added to the output.
  for (let i = 0; i < 3; i++) readers[served]?.send("", payloadOf(served++));
  let isResumed = false;
  void publisher.heldBack!.then(() => isResumed = true);
  await server.clock.advance(1_000);
  assert.equal(isResumed, false);
  for (const reader of readers) await reader.read();
  await server.clock.advance(20);
  assert.deepEqual([isResumed, server.output.wait(0), server.sessions.size], [true, undefined, 40]);
});

Deno.test("another server waits briefly for lagging clients, and not for each message", async () => {
  const server = new Server();
  const [route, ...readers] = await server.readers(21);
  server.sessions.delete(route!.id);
  server.turn.source = route;
  for (let i = 0; i < 350; i++) for (const reader of readers) reader.send("", new Uint8Array(1_000));
  assert.ok(route!.holds <= 8, `${route?.holds} times`);
  const start = server.clock.now();
  const waited = route!.heldBack!.then(() => server.clock.now() - start);
  await server.clock.advance(1_000);
  assert.equal(await waited, 100);
});

Deno.test("input yields to the writes of many clients before they lag", async () => {
  const server = new Server();
  const [publisher, ...readers] = await server.readers(101);
  server.turn.source = publisher;
  for (const reader of readers) reader.send("", payloadOf(0, 100_000));
  assert.deepEqual([publisher!.holds > 0, server.output.pause], [true, undefined]);
});

Deno.test("a fan-out reuses large buffers if each client can have one, and frees them afterwards", async () => {
  for (const [outputMemory, isReused] of [[32 * MB, true], [16 * MB, false]] as const) {
    const server = Object.assign(new Server(), { memory: ledgerWith(outputMemory) });
    const readers = await server.readers(150);
    const seen = new Set<Uint8Array>();
    const newLargeBuffers = async () => {
      const before = seen.size;
      for (let i = 0; i < 10; i++) for (const reader of readers) reader.send("", new Uint8Array(1_000));
      for (const { outbox: { buffer } } of readers) if (buffer.length === LARGE_SLAB) seen.add(buffer);
      for (const reader of readers) await reader.read();
      return seen.size - before;
    };
    assert.equal(await newLargeBuffers() === 150, isReused);
    if (!isReused) continue;
    assert.equal(await newLargeBuffers(), 0);
    await server.clock.advance(1_000);
    const kept = readers.map(() => server.slabs.take(LARGE_SLAB)).filter((slab) => seen.has(slab));
    assert.ok(kept.length < 75, `${kept.length}`);
  }
});

Deno.test("input waits for a runtime that completes few writes in a slow turn", async () => {
  const server = new Server();
  const [route, ...readers] = await server.readers(201);
  server.sessions.delete(route!.id);
  server.turn.source = route;
  const turns: (() => void)[] = [];
  server.clock.soon = (run) => void turns.push(run);
  for (let sent = 0, next = 0; sent < 300;) {
    if (route!.heldBack === undefined) {
      for (; route!.heldBack === undefined && sent < 300; sent++) {
        for (const reader of readers) reader.send("", new Uint8Array(1_000));
      }
      void Promise.resolve(route!.heldBack).then(() => route!.heldBack = undefined);
    }
    for (let i = 0; i < 25; i++) await readers[next++ % readers.length]!.read(1);
    for (const run of turns.splice(0)) run();
    await server.clock.advance(100);
  }
  assert.equal(readers.filter(({ closed }) => closed).length, 0);
});

Deno.test("one lagging client delays no publisher, and clients that have stopped reading are closed first", async () => {
  const server = new Server();
  const [lagging, ...stalled] = await server.readers(21);
  for (const reader of stalled) reader.send("", payloadOf(reader.id));
  await server.clock.advance(2_100);
  const publisher = server.turn.source = lagging;
  for (let i = 0; i < 20; i++) lagging?.send("", payloadOf(100 + i));
  assert.equal(publisher?.heldBack, undefined);
  assert.ok(!lagging!.closed && stalled.some(({ closed }) => closed));
});

/** The limits of a server with 64 MB. */
function smallServer(): Server & { memory: MemoryBudget } {
  const server = Object.assign(new Server(), { memory: new MemoryBudget(64 * MB) });
  server.limits.maxPending = 40 * MB;
  return server;
}

Deno.test("the limit of a small server follows the budget, and spares a reading client up to max_pending", async () => {
  const server = smallServer();
  const [reader] = await server.readers(1);
  assert.ok(reader !== undefined);
  assert.equal(Math.round(server.output.limit / MB), 10);
  server.memory.hold("connections", 4 * MB);
  assert.equal(Math.round(server.output.limit / MB), 8);
  let sent = 0;
  while (!reader.closed && sent < 100) reader.send("", payloadOf(sent++, MB));
  assert.ok(sent >= 30 && sent <= 33, `${sent} MB`);
});

Deno.test("publishes close a stalled client of a small server at the limit", async () => {
  const server = smallServer();
  const [stalled] = await server.readers(1);
  assert.ok(stalled !== undefined);
  stalled.send("", payloadOf(0));
  await server.clock.advance(2_000);
  let sent = 0;
  while (!stalled.closed && sent < 100) stalled.send("", payloadOf(sent++, MB));
  assert.ok(sent >= 10 && sent <= 12, `${sent} MB`);
});

Deno.test("reads wait for full output, and close only as many long stalled clients as they must", async () => {
  const server = smallServer();
  server.memory.hold("connections", 3 * MB);
  const readers = await server.readers(7);
  for (const reader of readers) {
    assert.equal(server.output.crowded(), undefined);
    reader.send("", payloadOf(reader.id, 1_000_000));
  }
  let isResumed = false;
  void server.output.crowded()?.then(() => isResumed = true);
  await server.clock.advance(4_900);
  assert.deepEqual([isResumed, server.sessions.size], [false, 7]);
  assert.notEqual(server.output.wait(0), undefined);
  await server.clock.advance(200);
  assert.deepEqual([isResumed, server.sessions.size, server.output.crowded()], [true, 6, undefined]);
  for (const reader of await server.readers(1)) reader.send("", payloadOf(9, 1_000_000));
  isResumed = false;
  void server.output.crowded()?.then(() => isResumed = true);
  await server.clock.advance(20);
  assert.ok(isResumed && readers.filter(({ closed }) => closed).length === 2);
});

Deno.test("reads that have no output yet are admitted a share at a time", async () => {
  const server = new Server();
  let admitted = 0;
  while (server.output.wait(250_000) === undefined) admitted++;
  assert.equal(admitted, 5);
  await server.clock.advance(2);
  assert.equal(server.output.wait(250_000), undefined);
});

Deno.test("with and without sharing, each client gets its bytes in order, and all memory is released", async () => {
  for (let seed = 1; seed <= 10; seed++) {
    const random = new SeededRandom(seed);
    const server = new Server();
    server.output.check = () => void (server.slabs.payloads.isEnabled = random.below(4) > 0);
    const sent = new Map((await server.readers(3)).map((reader) => [reader, [] as Uint8Array[]]));
    for (let step = 0; step < 60; step++) {
      const [reader, parts] = random.pick([...sent]);
      const head = "h".repeat(random.pick([0, 9, 1_024, 1_025]));
      const payload = payloadOf(random.below(2), random.pick([10, 4_096, 16_384, 40_000, 65_536]));
      reader.send(head, payload);
      parts.push(Buffer.from(head), payload);
      await reader.read(random.below(5));
      if (random.below(60) === 0) reader.close();
    }
    for (const [reader, parts] of sent) {
      await reader.read();
      assert.ok(reader.closed || Buffer.concat(reader.got).equals(Buffer.concat(parts)), `seed ${seed}`);
      assert.equal(reader.outbox.memory, 0, `seed ${seed}`);
    }
    assert.equal(server.slabs.payloads.bytes, 0, `seed ${seed}`);
  }
});

Deno.test("waiting output lowers the limits of other buffers, until it has drained", async () => {
  const server = smallServer();
  const { publishes } = server.memory.buffers, usual = publishes.limit;
  const readers = await server.readers(6);
  for (const reader of readers) reader.send("", payloadOf(reader.id, MB));
  assert.ok(publishes.limit < usual - 2 * MB);
  for (const reader of readers) await reader.read();
  await server.clock.advance(200);
  assert.equal(publishes.limit, usual);
});
