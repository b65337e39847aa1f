import assert from "node:assert/strict";
import { EMPTY_LOG } from "../../../tests/support/raft/core_nodes.ts";
import { RaftLog } from "./log.ts";
import type { Message } from "./messages.ts";
import { Outbox } from "./outbox.ts";

const none = { index: 0, membership: { members: [] } };
const header = { from: "a", incarnation: "a0", to: "b", expected: "", term: 1, identity: "", founders: "" };
const message: Message = { kind: "timeout now", ...header, unfinished: false };

function setUp(): { outbox: Outbox; log: RaftLog } {
  return { outbox: new Outbox(0), log: new RaftLog(EMPTY_LOG, none, 0) };
}

Deno.test("messages wait for the write that holds the newest term and vote", () => {
  const { outbox, log } = setUp();
  outbox.send(message);
  outbox.save({ term: 1, vote: "b" });
  outbox.send(message);
  const first = outbox.take(log, []);
  assert.deepEqual(first.messages.map(({ after }) => after), [0, first.ticket]);
  outbox.send(message);
  assert.deepEqual(outbox.take(log, []).messages.map(({ after }) => after), [first.ticket]);
  outbox.stored(first.ticket);
  outbox.send(message);
  assert.deepEqual(outbox.take(log, []).messages.map(({ after }) => after), [0]);
});

Deno.test("tickets count writes, and only writes", () => {
  const { outbox, log } = setUp();
  outbox.send(message);
  assert.equal(outbox.take(log, []).ticket, 0);
  log.append({ kind: "no-op", index: 1, term: 1 });
  assert(outbox.hasReady(log));
  const ready = outbox.take(log, []);
  assert.equal(ready.ticket, 1);
  assert.equal(ready.entries.length, 1);
  outbox.cutLog(1);
  assert.deepEqual([outbox.take(log, []).cutThrough, outbox.lastTicket], [1, 2]);
  assert(!outbox.hasReady(log));
});

Deno.test("an advanced commit index makes a Ready", () => {
  const { outbox, log } = setUp();
  log.append({ kind: "no-op", index: 1, term: 1 });
  outbox.take(log, []);
  log.commit = 1;
  assert(outbox.hasReady(log));
  assert.equal(outbox.take(log, []).commit, 1);
  assert(!outbox.hasReady(log));
});

Deno.test("noticeOnce() raises a notice once and remembers a bounded number of subjects", () => {
  const { outbox, log } = setUp();
  for (let i = 0; i < 3_000; i++) outbox.noticeOnce(`subject ${i % 2_000}`, { kind: "removed", index: i });
  assert.equal(outbox.take(log, []).notices.length, 1_000);
});

Deno.test("each kind of output makes one Ready, and a restart of the log replaces a compaction", () => {
  const outputs: ((outbox: Outbox) => unknown)[] = [
    (outbox) => outbox.save({ term: 1, vote: "" }),
    (outbox) => outbox.restartLog(5, 1),
    (outbox) => outbox.cutLog(1),
    (outbox) => outbox.send(message),
    (outbox) => outbox.fetch({ purpose: "", from: 1, to: 1, maxBytes: 1 }),
    (outbox) => outbox.install("b", { index: 5, term: 1, membership: none, identity: "" }),
    (outbox) => outbox.changeRole({ role: "follower", term: 1, leader: "" }),
    (outbox) => outbox.resolveRead({ read: 1, index: 1 }),
    (outbox) => outbox.changeMembership(none),
    (outbox) => outbox.learnIdentity("x"),
    (outbox) => outbox.notice({ kind: "removed", index: 1 }),
  ];
  const { outbox, log } = setUp();
  for (const [i, output] of outputs.entries()) {
    output(outbox);
    const seen = [outbox.hasReady(log), outbox.take(log, []).ticket, outbox.hasReady(log)];
    assert.deepEqual(seen, [true, i < 3 ? i + 1 : 0, false], String(output));
  }
  outbox.cutLog(1);
  outbox.restartLog(5, 1);
  assert.equal(outbox.take(log, []).cutThrough, 0);
  outbox.send(message);
  outbox.resolveRead({ read: 1, index: 1 });
  assert.deepEqual([outbox.takeMessages().length, outbox.takeReads().length, outbox.hasReady(log)], [1, 1, false]);
});
