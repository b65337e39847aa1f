import assert from "node:assert/strict";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { LeaseQueue } from "./lease_queue.ts";

function setUp(leading: boolean, holdsLease: boolean) {
  const leadership = { leading, holdsLease };
  const clock = new VirtualClock();
  const queue = new LeaseQueue(leadership, clock);
  const said: string[] = [];
  return {
    ...{ leadership, clock, queue, said },
    say: (text: string) => queue.run(() => void said.push(text)),
    reply: (text: string) => queue.reply(() => void said.push(text)),
  };
}

Deno.test("an action runs at once with the lease, and never on a follower", () => {
  const { leadership, said, say } = setUp(true, true);
  say("now");
  leadership.leading = leadership.holdsLease = false;
  say("never");
  assert.deepEqual(said, ["now"]);
});

Deno.test("a leader without the lease runs its actions in order once it has it", async () => {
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

Deno.test("a loss of leadership drops the queued actions, even if the server leads again", async () => {
  const { leadership, clock, queue, said, say } = setUp(true, false);
  say("one");
  leadership.leading = false;
  queue.clear();
  leadership.leading = leadership.holdsLease = true;
  await clock.advance(30);
  assert.deepEqual(said, []);
});

Deno.test("an expired reply is dropped, while other actions run however late", async () => {
  const { leadership, clock, said, say, reply } = setUp(true, false);
  reply("old");
  say("always");
  await clock.advance(1_990);
  reply("young");
  await clock.advance(100);
  leadership.holdsLease = true;
  await clock.advance(30);
  assert.deepEqual(said, ["always", "young"]);
});

Deno.test("the number of queued replies is limited, and an action is queued only once", async () => {
  const { leadership, clock, queue, said, say, reply } = setUp(true, false);
  for (let i = 0; i < 10_050; i++) reply("");
  say("more");
  const again = () => void said.push("once");
  for (let i = 0; i < 3; i++) queue.run(again);
  leadership.holdsLease = true;
  await clock.advance(30);
  assert.deepEqual(said.slice(9_999), ["", "more", "once"]);
});
