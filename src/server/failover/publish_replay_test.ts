/** Publishes that are buffered until this node leads, in virtual time. */
import assert from "node:assert/strict";
import { fixedBuffer } from "../../protocol/memory_buffers.ts";
import { MemoryNet } from "../../../tests/support/virtual/memory_bus.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import type { Inbound } from "../../ports/message_bus.ts";
import type { Steps } from "../../protocol/steps.ts";
import type { KnownPublishes } from "../publish/mod.ts";
import { RequestLedger } from "../publish/request_ledger.ts";
import { PublishReplay } from "./publish_replay.ts";

const encoder = new TextEncoder();

class Fixture {
  readonly clock = new VirtualClock();
  readonly net = new MemoryNet(this.clock);
  readonly client = this.net.connect("client");
  /** The publishes passed to the publisher, as `payload reply`. */
  readonly told: string[] = [];
  /** What the node remembers of publishes that were applied. */
  known: KnownPublishes = { keys: { has: () => false }, since: -Infinity, until: Infinity };
  /** The publishes whose retries the publisher expects. */
  readonly expected: (KnownPublishes | undefined)[] = [];
  /** Whether the node remembers any. */
  remembers = false;
  /** Resolves when the publisher has replied. */
  readonly replied = Promise.resolve();
  readonly ledger = new RequestLedger();
  readonly buffer: PublishReplay;

  constructor() {
    this.buffer = new PublishReplay({
      clock: this.clock,
      ledger: this.ledger,
      memory: fixedBuffer(Infinity),
      publisher: {
        handleLate: (message: Inbound, known: KnownPublishes) => {
          assert.equal(known, this.known);
          this.#note(message);
        },
        expectAgain: (known: KnownPublishes | undefined) => this.expected.push(known),
        flush: () => {
          this.told.push("flush");
          return this.replied;
        },
      },
      stored: { known: () => this.#index(), isEmpty: () => !this.remembers },
    } as never);
    this.net.connect("node").subscribe("_STAN.pub.cid.>", (message) => this.buffer.keep(message));
  }

  *#index(): Steps<KnownPublishes> {
    yield;
    return this.known;
  }

  async publish(text: string, reply = "r"): Promise<void> {
    const subject = encoder.encode("_STAN.pub.cid.foo");
    if (reply === "") this.client.publish(subject, encoder.encode(text));
    else this.client.publishRequest(subject, encoder.encode(reply), encoder.encode(text));
    await this.clock.settle();
  }

  /** Releases the buffer and returns only the publishes that this replays. */
  release(): string[] {
    this.told.length = 0;
    this.buffer.release(false);
    return this.told;
  }

  #note({ buffer, payloadStart, payloadEnd, replyStart, replyEnd }: Inbound): void {
    const text = (start: number, end: number) => new TextDecoder().decode(buffer.subarray(start, end));
    this.told.push(`${text(payloadStart, payloadEnd)} ${text(replyStart, replyEnd)}`);
  }
}

Deno.test("buffered publishes are replayed once and in order, and release() resolves when they have replies", async () => {
  const fixture = new Fixture();
  assert.equal(fixture.buffer.release(false), undefined);
  await fixture.publish("one");
  await fixture.publish("two", "other");
  assert.deepEqual(fixture.told, []);
  assert.equal(fixture.buffer.release(false), fixture.replied);
  assert.deepEqual(fixture.told, ["one r", "two other", "flush"]);
  assert.deepEqual(fixture.release(), []);
});

Deno.test("a buffered JetStream publish keeps its subject, also across slabs", async () => {
  const fixture = new Fixture();
  const taken: string[] = [];
  const text = ({ buffer }: Inbound, start: number, end: number) =>
    new TextDecoder().decode(buffer.subarray(start, end));
  fixture.net.connect("node").subscribe(
    "orders.>",
    (message) =>
      fixture.buffer.keep(message, {
        keyOf: () => 4,
        replay(late) {
          const { subjectStart, subjectEnd, replyStart, replyEnd, payloadStart, payloadEnd } = late;
          const parts = [[subjectStart, subjectEnd], [replyStart, replyEnd], [payloadStart, payloadEnd]] as const;
          taken.push(parts.map(([start, end]) => text(late, start, end)).join(" "));
        },
      }),
  );
  const numbers = Array.from({ length: 1_100 }, (_, i) => i);
  for (const i of numbers) {
    fixture.client.publishRequest(encoder.encode(`orders.${i}`), encoder.encode(`r${i}`), encoder.encode(`${i}`));
  }
  await fixture.clock.settle();
  assert.deepEqual(fixture.release(), ["flush"]);
  assert.deepEqual(taken, numbers.map((i) => `orders.${i} r${i} ${i}`));
});

Deno.test("expired publishes are not replayed, publishes without a reply subject are", async () => {
  const fixture = new Fixture();
  await fixture.publish("old");
  await fixture.clock.advance(5_001);
  await fixture.publish("silent", "");
  await fixture.publish("young");
  assert.deepEqual(fixture.release(), ["silent ", "young r", "flush"]);
});

Deno.test("expired publishes are freed while no others arrive", async () => {
  const fixture = new Fixture();
  await fixture.publish("old");
  fixture.buffer.maintain();
  assert.deepEqual(fixture.release(), ["old r", "flush"]);
  await fixture.publish("older");
  await fixture.clock.advance(5_001);
  fixture.buffer.maintain();
  assert.deepEqual(fixture.release(), [], "nothing is left to be looked through");
});

Deno.test("publishes whose decisions may have been forgotten are not replayed", async () => {
  const fixture = new Fixture();
  await fixture.publish("uncertain");
  await fixture.clock.advance(1_500);
  fixture.known = { ...fixture.known, since: fixture.clock.now() - 1_000 };
  await fixture.publish("certain");
  assert.deepEqual(fixture.release(), ["certain r", "flush"]);
});

Deno.test("after a recent snapshot, publishes from before and just after it are not replayed", async () => {
  const fixture = new Fixture();
  await fixture.publish("before");
  fixture.ledger.missedDecisions(fixture.clock.now());
  await fixture.publish("just after");
  await fixture.clock.advance(1_001);
  await fixture.publish("later");
  assert.deepEqual(fixture.release(), ["later r", "flush"]);
});

Deno.test("after an older snapshot, only the publishes that it may include are skipped", async () => {
  const fixture = new Fixture();
  await fixture.publish("may be in it");
  await fixture.clock.advance(500);
  fixture.ledger.missedDecisions(fixture.clock.now() - 2_000);
  await fixture.publish("after it");
  assert.deepEqual(fixture.release(), ["may be in it r", "after it r", "flush"]);
});

Deno.test("large requests and many of them come back whole", async () => {
  const fixture = new Fixture();
  const texts = Array.from({ length: 300 }, (_, i) => `${i}`.padEnd(i * 10, "."));
  texts.push("x".repeat(200_000));
  for (const text of texts) await fixture.publish(text);
  assert.deepEqual(fixture.release(), [...texts.map((text) => `${text} r`), "flush"]);
});

Deno.test("the buffer is bounded and evicts the oldest requests first", async () => {
  const fixture = new Fixture();
  const large = "x".repeat(1_000_000);
  for (let i = 0; i < 100; i++) await fixture.publish(`${i} ${large}`);
  const taken = fixture.release().filter((each) => each !== "flush").map((each) => Number(each.split(" ")[0]));
  assert.ok(taken.length >= 60 && taken.length <= 70, `${taken.length} of 1 MB in 64 MB`);
  assert.equal(taken.at(-1), 99);
  assert.equal(taken[0], 100 - taken.length);
});

Deno.test("retries are expected unless no publisher can have missed an ack", async () => {
  const fixture = new Fixture();
  fixture.buffer.release(true);
  assert.deepEqual(fixture.expected, []);
  fixture.buffer.release(false);
  assert.deepEqual(fixture.expected, [fixture.known]);
  fixture.remembers = true;
  fixture.buffer.release(true);
  assert.equal(fixture.expected.length, 2);
  fixture.remembers = false;
  await fixture.publish("kept");
  fixture.buffer.release(true);
  assert.equal(fixture.expected.length, 3);
});

Deno.test("a publish that follows a pause has its own arrival time, wherever it lies in the receive buffer", async () => {
  const fixture = new Fixture();
  const buffer = encoder.encode("a r old r new");
  const place = { buffer, subjectStart: 0, subjectEnd: 1, noResponders: false };
  fixture.buffer.keep({ ...place, replyStart: 2, replyEnd: 3, headersStart: 4, payloadStart: 4, payloadEnd: 7 });
  await fixture.clock.advance(60_000);
  fixture.buffer.keep({ ...place, replyStart: 8, replyEnd: 9, headersStart: 10, payloadStart: 10, payloadEnd: 13 });
  assert.deepEqual(fixture.release(), ["new r", "flush"]);
});
