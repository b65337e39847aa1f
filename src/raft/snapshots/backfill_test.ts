/** Fetching messages from peers distinguishes expired messages from lost ones. */
import assert from "node:assert/strict";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import type { Replica } from "../../ports/journal.ts";
import { silentLog } from "../../ports/log.ts";
import type { Transport } from "../wire/mod.ts";
import { Backfill } from "./backfill.ts";
import { BulkClient } from "./bulk_client.ts";
import { BulkReply, decodeRequest } from "./bulk_format.ts";
import { digestOf } from "./message_digest.ts";

const B = { id: "b", incarnation: "", voter: true };

/** The messages of one peer, by sequence. The peer evicts messages while it is read. */
class Holder {
  readonly held: number[];
  /** By request number: the sequence up to which it evicts before that request. */
  readonly evicts = new Map<number, number>();
  #requests = 0;
  readonly told: string[] = [];
  /** A corrupt message, which the peer does not return. */
  corrupt = 0;
  isGone = false;

  constructor(from: number, to: number, readonly lost: readonly number[] = []) {
    this.held = Array.from({ length: to - from + 1 }, (_, i) => from + i).filter((each) => !lost.includes(each));
  }

  get last(): number {
    return this.held.at(-1)!;
  }

  ask(_id: string, bytes: Uint8Array): Promise<unknown> {
    if (this.isGone) return new Promise(() => {});
    const { request } = decodeRequest(bytes);
    const evicted = this.evicts.get(++this.#requests) ?? 0;
    while (this.held[0]! <= evicted) this.held.shift();
    const response = new BulkReply("ok");
    if (request.what === "messages" && request.from === this.corrupt) return Promise.resolve({ kind: "timeout" });
    if (request.what === "holding") {
      response.writer.number(this.held[0]!);
      response.writer.number(this.last);
    } else if (request.what === "messages") {
      // Three at a time.
      const until = request.from < this.corrupt ? this.corrupt - 1 : request.to;
      const found = this.held.filter((each) => each >= request.from && each <= until).slice(0, 3);
      const isLast = found.length === 0 || found.at(-1) === Math.min(request.to, this.last) && until === request.to;
      response.writer.number(isLast ? request.to + 1 : found.at(-1)! + 1);
      for (const sequence of found) {
        response.writer.number(sequence);
        response.writer.block(Uint8Array.of(sequence));
      }
    }
    return Promise.resolve({ kind: "reply", payload: response.take() });
  }

  /** `other` is node b, if there is one. */
  async fetch(from: number, to: number, other?: Holder): Promise<string> {
    const client = new BulkClient({
      transport: {
        ask: (id: string, bytes: Uint8Array) => (id === "b" ? other! : this).ask(id, bytes),
      } as unknown as Transport,
      ...{ clock: new VirtualClock(), clusterId: "test", nodeId: "c", leader: () => "a", identity: () => "x" },
      membership: () => ({ index: 0, membership: { members: other === undefined ? [] : [B] } }),
    });
    const backfill = new Backfill({
      client,
      replica: { readMessages: () => assert.fail("it reads its own") },
      ...{ clock: new VirtualClock(), log: silentLog, proceedOnFailure: false, stopped: () => false },
      wantedIndex: () => 0,
      lost: (text) => this.told.push(text.replace(/^.*no node holds messages (\d+ to \d+) any more$/, "lost $1")),
    });
    await backfill.fetch("foo", 1, from, to, {
      take: (sequence) => this.told.push(`${sequence}`),
      expired: (before) => void this.told.push(`expired before ${before}`),
    });
    return this.told.join(", ");
  }
}

Deno.test("all requested messages are delivered in order", async () => {
  assert.equal(await new Holder(1, 9).fetch(3, 9), "3, 4, 5, 6, 7, 8, 9");
});

Deno.test("expiry on other nodes is reported before any message is delivered", async () => {
  assert.equal(await new Holder(6, 9).fetch(3, 9), "expired before 6, 6, 7, 8, 9");
  assert.equal(await new Holder(10, 12).fetch(3, 9), "expired before 10");
});

Deno.test("expiry during a fetch is reported before any newer message is delivered", async () => {
  const holder = new Holder(1, 12);
  // The third request is for the second chunk.
  holder.evicts.set(3, 9);
  assert.equal(await holder.fetch(3, 12), "3, 4, 5, expired before 10, 10, 11, 12");
});

Deno.test("messages that expire on one node after another during a fetch do not count as lost", async () => {
  const [a, b] = [new Holder(1, 12), new Holder(1, 12)];
  a.evicts.set(2, 9);
  b.evicts.set(3, 9);
  assert.equal(await a.fetch(3, 12, b), "expired before 10, 10, 11, 12");
});

Deno.test("messages that an up-to-date node has lost are skipped and reported", async () => {
  assert.equal(await new Holder(1, 9, [5, 6]).fetch(3, 9), "3, 4, lost 5 to 6, 7, 8, 9");
  assert.equal(await new Holder(1, 9, [3, 7]).fetch(3, 9), "lost 3 to 3, 4, 5, 6, lost 7 to 7, 8, 9");
});

Deno.test("messages that one node has lost or cannot read are fetched from another", async () => {
  const [a, b] = [new Holder(1, 12), new Holder(1, 12)];
  [a.corrupt, b.corrupt] = [5, 9];
  assert.equal(await a.fetch(3, 12, b), "3, 4, 5, 6, 7, 8, 9, 10, 11, 12");
  const [c, d] = [new Holder(1, 9, [5, 6]), new Holder(1, 9, [8])];
  assert.equal(await c.fetch(3, 9, d), "3, 4, 5, 6, 7, 8, 9");
});

Deno.test("a fetch does not wait for a silent node if another has everything", async () => {
  const [a, b] = [new Holder(1, 9), new Holder(1, 9)];
  b.isGone = true;
  assert.equal(await a.fetch(7, 9, b), "7, 8, 9");
});

Deno.test("messages that no node has reached are lost", async () => {
  assert.equal(await new Holder(1, 6).fetch(3, 9), "3, 4, 5, 6, lost 7 to 9");
});

type Reader = Pick<Replica, "readMessages">;

/** A store that holds messages of one byte each, from `first` on. */
function storing(first: number, ...bytes: number[]): Reader {
  return {
    readMessages(_channel, from, to, _maxBytes, visit) {
      bytes.forEach((byte, i) => {
        const sequence = first + i;
        if (sequence >= from && sequence <= to) visit(sequence, Uint8Array.of(byte), 0, 1);
      });
      return to + 1;
    },
  };
}

/** Returns whether node c's messages `first` to `last` match node a, which holds 1 to 2. Node b does not reply. */
function agree(own: Reader, first: number, last: number): Promise<boolean> {
  const theirs = storing(1, 10, 20);
  const ask = async (id: string, bytes: Uint8Array) => {
    if (id === "b") return { kind: "timeout" };
    const { request } = decodeRequest(bytes);
    const response = new BulkReply("ok");
    if (request.what === "digest") {
      const { next, digest } = await digestOf(theirs, "foo", request.from, request.to, request.max);
      response.writer.number(next);
      response.writer.u32(digest);
    } else {
      response.writer.number(1);
      response.writer.number(2);
    }
    return { kind: "reply", payload: response.take() };
  };
  const client = new BulkClient({
    transport: { ask } as unknown as Transport,
    ...{ clock: new VirtualClock(), clusterId: "test", nodeId: "c", leader: () => "a", identity: () => "x" },
    membership: () => ({ index: 0, membership: { members: [B] } }),
  });
  const parts = { clock: new VirtualClock(), log: silentLog, proceedOnFailure: false, stopped: () => false };
  const wantedIndex = () => 0;
  return new Backfill({ client, replica: own, ...parts, wantedIndex }).agrees("foo", 1, first, last);
}

Deno.test("a lagging node's messages are enough to verify the store", async () => {
  assert.equal(await agree(storing(2, 20, 30), 2, 3), true);
  assert.equal(await agree(storing(2, 21, 30), 2, 3), false);
});
