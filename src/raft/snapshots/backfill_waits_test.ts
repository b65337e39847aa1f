/** When a fetch or a comparison waits for other nodes, and when it gives up. */
import assert from "node:assert/strict";
import { RecordingLog } from "../../../tests/support/recording_log.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { StoreFailed } from "../../ports/store.ts";
import { ByteReader, ByteWriter } from "../wire/mod.ts";
import { Backfill } from "./backfill.ts";
import type { BulkRequest } from "./bulk_format.ts";
import { digestOf } from "./message_digest.ts";

/** The first and last message of a node, or its reply to every request. */
type Peer = readonly [first: number, last: number] | "gone" | "deleted" | undefined;
type Visit = (sequence: number, bytes: Uint8Array, start: number, end: number) => boolean;

function readMessages(_: string, from: number, to: number, __: number, visit: Visit): number {
  for (; from <= to; from++) visit(from, Uint8Array.of(from), 0, 1);
  return from;
}

/** A peer replies with up to two messages. Requests for which `isMute` holds, such as `a1`, get no reply. */
function setUp(peers: Record<string, Peer>, proceedOnFailure = false) {
  const [clock, log, replica] = [new VirtualClock(), new RecordingLog(), { readMessages }];
  const seen = { told: [] as unknown[], asked: [] as string[], asOf: [] as unknown[], isStopped: false };
  const faults = { isMute: (_request: string) => false };
  const ask = async (id: string, request: Exclude<BulkRequest, { what: "snapshot" }>) => {
    const [peer, body] = [peers[id], new ByteWriter()];
    if (request.what === "holding") seen.asOf.push(request.asOf);
    else seen.asked.push(`${id}${request.from}`);
    if (typeof peer !== "object") return peer;
    if (request.what === "holding") peer.forEach((end) => body.number(end));
    else if (faults.isMute(`${id}${request.from}`)) return undefined;
    else {
      const to = Math.min(request.to, request.from + 1);
      body.number(to + 1);
      if (request.what === "digest") body.u32((await digestOf({ readMessages }, "", request.from, to, 9)).digest);
      else for (let i = request.from; i <= to; i++) body.number(i), body.block(Uint8Array.of(i));
    }
    return new ByteReader(body.take());
  };
  const backfill = new Backfill({
    ...{ clock, log, replica, proceedOnFailure, client: { ask, others: Object.keys(peers) } as never },
    ...{ stopped: () => seen.isStopped, wantedIndex: () => 7 },
  });
  const tell = (what: unknown) => void seen.told.push(what);
  const after = async (time: number) => (await clock.advance(time), seen.told.join());
  const fetch = (from: number, to: number, isDeleted = false) => {
    const sink = { take: tell, expired: (before: number) => tell(`<${before}`), room: () => tell("room") };
    backfill.fetch("foo", 1, from, to, sink, () => isDeleted).then(() => tell("end"), ({ name }) => tell(name));
    return after(0);
  };
  const agrees = (first: number, last: number) => {
    backfill.agrees("foo", 1, first, last).then(tell, ({ name }) => tell(name));
    return after(0);
  };
  return { log, replica, seen, faults, backfill, after, fetch, agrees };
}

Deno.test("each chunk is requested once, and the sink has room before the next is stored", async () => {
  const { seen, fetch } = setUp({ a: [1, 9] });
  assert.deepEqual([await fetch(1, 5), seen.asked], ["1,2,room,3,4,room,5,room,end", ["a1", "a3", "a5"]]);
  assert.equal(await setUp({ a: [5, 5] }).fetch(5, 5), "5,room,end");
});

Deno.test("messages come from the node that has the most, or else from the one whose messages begin first", async () => {
  const cases: [Record<string, Peer>, string][] = [
    [{ a: [1, 1], b: [1, 2], c: [1, 2] }, "b1"],
    [{ a: [4, 5], b: [3, 4], c: [3, 5] }, "b3"],
  ];
  for (const [peers, first] of cases) {
    const { seen, fetch } = setUp(peers);
    await fetch(1, 6);
    assert.equal(seen.asked[0], first);
  }
});

Deno.test("a node that has reached the last message proves an expiry without the silent nodes", async () => {
  assert.equal(await setUp({ a: [4, 4], b: undefined }).fetch(1, 4), "<4,4,room,end");
  const { log, fetch } = setUp({ a: [3, 3], b: "gone" });
  assert.equal(await fetch(1, 4), "3,room,end");
  assert.deepEqual(
    log.lines,
    ["1 to 2", "4 to 4"].map((range) => `WRN channel "foo": no node holds messages ${range} any more`),
  );
});

Deno.test("the messages of a channel that is deleted later count as expired", async () => {
  assert.equal(await setUp({ a: "deleted", b: undefined }).fetch(1, 4), "<5,end");
  assert.equal(await setUp({ a: undefined }).fetch(1, 4, true), "<5,end");
});

Deno.test("a fetch waits for a silent node, warns every ten seconds, and asks for any state after twenty rounds", async () => {
  const { log, seen, after, fetch } = setUp({ a: undefined });
  await fetch(1, 4);
  for (const [time, warnings] of [[4999, 0], [1, 1], [9999, 1], [1, 2]] as const) {
    assert.deepEqual([await after(time), log.count(/no node that is up holds messages 1 to 4/)], ["", warnings]);
  }
  assert.deepEqual([seen.asOf.lastIndexOf(7), seen.asOf[20]], [19, 0]);
});

Deno.test("with proceed_on_restore_failure, a fetch gives the messages up after 5.5 seconds", async () => {
  const { log, after, fetch } = setUp({ a: undefined }, true);
  assert.deepEqual([await fetch(1, 4), await after(5499), await after(1)], ["", "", "end"]);
  assert.match(log.lines.at(-1)!, /no node holds messages 1 to 4 any more$/);
});

Deno.test("an interruption or a stop abandons a fetch and a comparison", async () => {
  for (const isStopped of [true, false]) {
    const { seen, backfill, after, fetch, agrees } = setUp({ a: undefined });
    await Promise.all([fetch(1, 4), agrees(1, 4)]);
    if (isStopped) seen.isStopped = true;
    else backfill.interrupt();
    assert.equal(await after(500), "Abandoned,Abandoned");
  }
});

Deno.test("stored messages are compared in chunks, as far as another node holds them", async () => {
  const cases: [Record<string, Peer>, string[]][] = [
    [{ a: [1, 4], b: [1, 7] }, ["b3", "b5", "b7"]],
    [{ a: [1, 2], b: [1, 3] }, ["b3"]],
    [{ a: [7, 9] }, ["a7"]],
  ];
  for (const [peers, asked] of cases) {
    const { log, seen, agrees } = setUp(peers);
    assert.deepEqual([await agrees(3, 7), seen.asked], ["true", asked]);
    assert.deepEqual(log.lines, [
      'INF channel "foo": what the store holds, 3 to 7, is kept: other nodes hold the same',
    ]);
  }
  const { log, agrees } = setUp({});
  assert.deepEqual([await agrees(3, 7), log.count(/is kept: no other node can tell$/)], ["true", 1]);
});

Deno.test("stored messages are dropped if no other node has them, or if they cannot be read", async () => {
  const cases: Record<string, Peer>[] = [{ a: [8, 9], b: undefined }, { a: "gone" }, { a: "deleted", b: undefined }];
  for (const peers of cases) {
    const { log, agrees } = setUp(peers);
    assert.deepEqual([await agrees(3, 7), log.count(/^WRN .* is dropped: no other node holds the same$/)], [
      "false",
      1,
    ]);
  }
  for (const [code, result] of [["corrupt", "false"], ["io", "StoreFailed"]] as const) {
    const { replica, agrees } = setUp({ a: [1, 9] });
    Object.assign(replica, { readMessages: () => Promise.reject(new StoreFailed(code, "")) });
    assert.equal(await agrees(3, 7), result);
  }
  const { replica, agrees } = setUp({ a: [1, 9] });
  replica.readMessages = (...read) => readMessages(...read) - 1;
  assert.equal(await agrees(3, 7), "false");
});

Deno.test("a comparison waits for a node that stops replying, and warns after five seconds", async () => {
  const { log, faults, after, agrees } = setUp({ a: [1, 9], b: undefined });
  faults.isMute = () => true;
  assert.deepEqual([await agrees(3, 7), await after(4999), log.lines], ["", "", []]);
  assert.deepEqual([await after(1), log.count(/^WRN .* cannot be compared: /)], ["", 1]);
  faults.isMute = () => false;
  assert.equal(await after(500), "true");
});

Deno.test("nodes that fail to supply a message are asked in turn, and their failures do not count for the next", async () => {
  const { seen, faults, fetch } = setUp({ a: [1, 4], b: [1, 3] });
  faults.isMute = (request) => request === "a1" || request === "b3" || seen.asked.length < 5;
  await fetch(1, 5);
  assert.deepEqual(seen.asked, ["a1", "b1", "a1", "b1", "a1", "b1", "b3", "a3"]);
  const once = setUp({ a: [1, 4], b: [1, 3] });
  once.faults.isMute = (request) => request === "a1" || request === "b3";
  await once.fetch(1, 5);
  assert.deepEqual(once.seen.asked, ["a1", "b1", "b3", "a3"]);
});
