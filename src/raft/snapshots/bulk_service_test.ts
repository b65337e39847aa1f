import assert from "node:assert/strict";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { FileFailed } from "../../ports/files.ts";
import { MessagesUnreadable } from "../../ports/store.ts";
import { type BulkRequest, encodeRequest, readReply } from "./bulk_format.ts";
import { BulkService } from "./bulk_service.ts";
import { digestOf } from "./message_digest.ts";

type Visit = (sequence: number, bytes: Uint8Array, start: number, end: number) => boolean;

/** Has the messages 1 to 9 of 496 bytes each, in the channel that entry 3 has created. */
const replica = {
  knows: (_: string, incarnation: number) => incarnation === 3,
  holding: (channel: string) => channel === "foo" ? { first: 1, last: 9 } : undefined,
  readMessages(_: string, from: number, to: number, __: number, visit: Visit) {
    while (from <= to && visit(from, new Uint8Array(500), 4, 500)) from++;
    return from;
  },
};

/** A node at index 5 whose replies hold 2,048 bytes. It has snapshot 4 of term 1, with 3,000 bytes. */
function setUp(overrides: object = {}) {
  const clock = new VirtualClock();
  const seen = { stateIndex: 5, view: "none", images: 0, ended: 0, replies: [] as Uint8Array[], handle(_: object) {} };
  const service = new BulkService({
    ...{ clock, replica, clusterId: "t", nodeId: "a", identity: () => "i", work: () => 0 },
    stateIndex: () => seen.stateIndex,
    lifetimes: { view: () => seen.view },
    snapshots: {
      has: (index: number, term: number) => index === 4 && term === 1,
      image: () => (seen.images++, Promise.resolve(new Uint8Array(3000))),
    },
    bus: {
      maxPayload: 4096,
      subscribe: (_: string, handle: () => void) => (seen.handle = handle, { unsubscribe: () => seen.ended++ }),
      publish: (_: Uint8Array, reply: Uint8Array) => seen.replies.push(reply),
    },
    ...overrides,
  } as never);
  /** Returns the reply's status, its first number, and how many bytes follow. */
  const ask = async (request: BulkRequest, clusterId = "t", identity = "i") => {
    const buffer = encodeRequest(clusterId, identity, request);
    seen.handle({ buffer, replyStart: 0, replyEnd: 1, payloadStart: 0, payloadEnd: buffer.length });
    await clock.settle();
    return seen.replies.splice(0).map(readReply)
      .map(({ status, body }) => body.done ? status : `${status} ${body.number()} ${body.rest().length}`).join();
  };
  return { clock, seen, service, ask };
}

Deno.test("a node tells what it holds of a channel only if its state or its log can tell", async () => {
  const { seen, service, ask } = setUp();
  const request = { what: "holding", channel: "foo", incarnation: 3 } as const;
  const holding = (fields: object) => ask({ ...request, ...fields });
  const [held, deleted] = ["ok 1 1", "gone 1 0"];
  assert.deepEqual([await ask(request, "u"), await ask(request, "t", "j")], ["refused", "refused"]);
  assert.deepEqual([await holding({ asOf: 5 }), await holding({ asOf: 6 })], [held, ""]);
  assert.deepEqual([await holding({ incarnation: 0 }), await holding({ channel: "bar" })], [held, "gone"]);
  assert.equal(await holding({ incarnation: 5 }), deleted);
  for (const [view, reply] of [["none", "gone"], ["only", held], ["unclear", ""]]) {
    seen.view = view!;
    assert.equal(await holding({ incarnation: 6 }), reply);
  }
  seen.stateIndex = 0;
  assert.equal(await holding({ asOf: 6 }), held);
  service.close();
  assert.equal(await holding({}), "");
});

Deno.test("a snapshot is read once, and is pinned until its last piece is sent", async () => {
  const { seen, service, ask } = setUp();
  const piece = async (offset: number, max: number, term = 1) =>
    `${await ask({ what: "snapshot", index: 4, term, offset, max })} ${service.pinned?.index}`;
  assert.deepEqual([await piece(0, 9999), await piece(0, 1)], ["ok 3000 2048 4", "ok 3000 1024 4"]);
  assert.deepEqual([await piece(0, 1, 2), await piece(3001, 1)], ["gone 4", "gone 4"]);
  assert.deepEqual([await piece(1500, 1500), seen.images], ["ok 3000 1500 undefined", 1]);
});

Deno.test("a reply has the messages that fit into its limit, and names the next one", async () => {
  const { ask } = setUp();
  const range = (what: "messages" | "digest", max: number, incarnation = 3) =>
    ask({ what, channel: "foo", incarnation, from: 2, to: 5, max });
  assert.deepEqual([await range("messages", 1535), await range("messages", 1536)], ["ok 4 998", "ok 5 1497"]);
  assert.equal(await range("messages", 9999), "ok 6 1996");
  assert.deepEqual([await range("digest", 1), await range("digest", 991)], ["ok 3 4", "ok 3 4"]);
  assert.deepEqual([await range("digest", 992), await range("digest", 9999)], ["ok 4 4", "ok 6 4"]);
  for (const what of ["messages", "digest"] as const) assert.equal(await range(what, 1, 4), "gone 1 0");
});

Deno.test("the digest of messages does not change, because nodes of different releases compare it", async () => {
  const from = 2 ** 32 + 1;
  assert.deepEqual(await digestOf(replica, "foo", from, from + 1, Infinity), { next: from + 2, digest: 2_077_101_489 });
});

const MESSAGES = { what: "messages", channel: "foo", incarnation: 3, from: 2, to: 5, max: 9999 } as const;

Deno.test("a reply ends before an unreadable message, and calls the first one corrupt only if that is permanent", async () => {
  const lost = new MessagesUnreadable(2, 2, "");
  const passing = new MessagesUnreadable(2, 2, "", { cause: new FileFailed("other", "", "") });
  const cases = [[0, lost, "corrupt"], [0, passing, "ok 2 0"], [1, lost, "ok 3 499"], [1, new Error(), ""]] as const;
  for (const [count, error, reply] of cases) {
    const read = (channel: string, from: number, _to: number, max: number, visit: Visit) => {
      replica.readMessages(channel, from, from + count - 1, max, visit);
      throw error;
    };
    const readLater = (...range: Parameters<typeof read>) => Promise.resolve().then(() => read(...range));
    for (const readMessages of [read, readLater]) {
      assert.equal(await setUp({ replica: { ...replica, readMessages } }).ask(MESSAGES), reply);
    }
  }
});

Deno.test("a message above the limit of a reply is sent alone", async () => {
  const readMessages = (_: string, from: number, __: number, ___: number, visit: Visit) => {
    while (visit(from, new Uint8Array(2000), 0, 2000)) from++;
    return from;
  };
  assert.equal(await setUp({ replica: { ...replica, readMessages } }).ask({ ...MESSAGES, max: 1 }), "ok 3 2003");
});

Deno.test("while clients are served, a chunk waits for the one before it, and none follows the close", async () => {
  let work = 0;
  const { clock, seen, service, ask } = setUp({ work: () => work++ });
  assert.equal(await ask({ what: "holding", channel: "foo", incarnation: 3 }), "ok 1 1");
  assert.deepEqual([await ask({ ...MESSAGES, what: "digest", max: 1e6 }), await ask(MESSAGES)], ["ok 6 4", ""]);
  assert.equal(clock.nextAt, 1000 / 256, "the digest has covered at most 64 KiB");
  await clock.advance(clock.nextAt!);
  assert.equal(seen.replies.splice(0).length, 1);
  assert.equal(await ask(MESSAGES), "");
  service.close();
  await clock.advance(100);
  assert.deepEqual([seen.replies, seen.ended], [[], 1]);
});

Deno.test("a snapshot that cannot be read gets no reply, and is not pinned", async () => {
  const { service, ask } = setUp({ snapshots: { has: () => true, image: () => Promise.reject(new Error()) } });
  assert.deepEqual([await ask({ what: "snapshot", index: 4, term: 1, offset: 0, max: 1 }), service.pinned], [
    "",
    undefined,
  ]);
});
