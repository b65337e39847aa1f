import assert from "node:assert/strict";
import { VirtualClock } from "../../../tests/support/virtual_clock.ts";
import { LeaseQueue } from "./lease_queue.ts";

function setUp(leading: boolean, holdsLease: boolean) {
  const leadership = { leading, holdsLease };
  const clock = new VirtualClock();
  const queue = new LeaseQueue(leadership, clock);
  const said: string[] = [];
  return {
    ...{ leadership, clock, queue, said },
    say: (text: string) => queue.run(() => void said.push(text)),
    answer: (text: string) => queue.answer(() => void said.push(text)),
  };
}

Deno.test("who may speak says it at once, who does not lead never", () => {
  const { leadership, said, say } = setUp(true, true);
  say("now");
  leadership.leading = leadership.holdsLease = false;
  say("never");
  assert.deepEqual(said, ["now"]);
});

Deno.test("a leader without a lease says it when it has one, in order", async () => {
  const { leadership, clock, said, say } = setUp(true, false);
  say("one");
  await clock.advance(500);
  say("two");
  assert.deepEqual(said, []);
  leadership.holdsLease = true;
  await clock.advance(30);
  assert.deepEqual(said, ["one", "two"]);
  leadership.holdsLease = false;
  say("three");
  leadership.holdsLease = true;
  say("four");
  assert.deepEqual(said, ["one", "two", "three", "four"]);
  await clock.advance(30);
  assert.equal(said.length, 4);
  assert.equal(clock.nextAt, undefined);
});

Deno.test("a leader that is none any more keeps it to itself, whatever it becomes later", async () => {
  const { leadership, clock, queue, said, say } = setUp(true, false);
  say("one");
  leadership.leading = false;
  queue.clear();
  leadership.leading = leadership.holdsLease = true;
  await clock.advance(30);
  assert.deepEqual(said, []);
});

Deno.test("an answer that nobody waits for any more is not given, all else is done however late", async () => {
  const { leadership, clock, said, say, answer } = setUp(true, false);
  answer("old");
  say("always");
  await clock.advance(1_990);
  answer("young");
  await clock.advance(100);
  leadership.holdsLease = true;
  await clock.advance(30);
  assert.deepEqual(said, ["always", "young"]);
});

Deno.test("only so many answers wait, and the same act waits once", async () => {
  const { leadership, clock, queue, said, say, answer } = setUp(true, false);
  for (let i = 0; i < 10_050; i++) answer("");
  say("more");
  const again = () => void said.push("once");
  for (let i = 0; i < 3; i++) queue.run(again);
  leadership.holdsLease = true;
  await clock.advance(30);
  assert.deepEqual(said.slice(9_999), ["", "more", "once"]);
});
