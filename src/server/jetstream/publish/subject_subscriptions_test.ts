import assert from "node:assert/strict";
import { matches } from "../../../protocol/subjects/subjects.ts";
import { SubjectSubscriptions } from "./subject_subscriptions.ts";

/** Every step uses up a time slice, and the test runs the turns. */
function setUp() {
  const subscribed = new Set<{ subject: string; handler: (message: unknown) => void }>();
  const turns: (() => void)[] = [];
  let time = 0;
  const clock = { now: () => time += 100, soon: (run: () => void) => void turns.push(run) };
  const bus = {
    subscribe(subject: string, handler: (message: unknown) => void) {
      const entry = { subject, handler };
      subscribed.add(entry);
      return { unsubscribe: () => subscribed.delete(entry) };
    },
  };
  const subscriptions = new SubjectSubscriptions({ bus, clock } as never);
  const timesReceived = (subject: string) => {
    let count = 0;
    subscriptions.handler = () => void count++;
    for (const each of subscribed) if (matches(each.subject, subject)) each.handler({});
    return count;
  };
  /** Returns `false` if no work is left. */
  const turn = async () => {
    turns.shift()?.();
    await new Promise((resolve) => setImmediate(resolve));
    return turns.length > 0;
  };
  return { subscriptions, subscribed, timesReceived, turn };
}

const subjectsOf = (rest: string) => Array.from({ length: 600 }, (_, i) => `s.${i}.${rest}`);

Deno.test("a publish is received once while overlapping subjects replace each other in steps", async () => {
  for (const overtakenAfter of [0, 20, 40, 60, Infinity]) {
    const { subscriptions, subscribed, timesReceived, turn } = setUp();
    subscriptions.update(subjectsOf("*"));
    while (await turn());
    subscriptions.update(subjectsOf(">"));
    const last = overtakenAfter === Infinity ? subjectsOf(">") : subjectsOf("x");
    let turns = 0;
    do {
      if (turns++ === overtakenAfter) subscriptions.update(last);
      assert.deepEqual(["s.0.x", "s.599.x"].map(timesReceived), [1, 1], `turn ${turns}`);
    } while (await turn() || (turns <= overtakenAfter && overtakenAfter < Infinity));
    assert.ok(turns > 6);
    assert.deepEqual([...subscribed].map(({ subject }) => subject), last);

    subscriptions.close();
    while (await turn());
    assert.equal(subscribed.size, 0);
  }
});
