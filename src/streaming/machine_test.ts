/** The rules that hold for all methods of the machine. */
import assert from "node:assert/strict";
import { MachineDriver } from "../../tests/support/machine/machine_driver.ts";
import type { Consumer, Machine, Subscription } from "./mod.ts";

type Call = (machine: Machine, subscription: Subscription, consumer: Consumer) => unknown;

/** A subscription and a consumer that each have message 1 pending. Message 2 is undelivered. */
function serving() {
  const driver = new MachineDriver();
  driver.connect();
  driver.stream();
  const [subscription, consumer] = [driver.sub({ inFlight: 1 }), driver.consumer("c")];
  driver.publish(2);
  driver.pull(consumer, 1);
  return { driver, call: (run: Call) => run(driver.machine, subscription, consumer) };
}

const LEADER_CALLS: readonly Call[] = [
  (machine, subscription) => machine.started(subscription, 0),
  (machine, subscription) => machine.restorePending(subscription, 2, [2]),
  (machine, subscription) => machine.acknowledge(subscription, 1),
  (machine, subscription) => machine.releaseExhausted(subscription, [1]),
  (machine, subscription) => machine.missing(subscription, 1),
  (machine, subscription) => machine.undelivered(subscription, [1], 0),
  (machine, subscription) => machine.sentLate(subscription, [1], 7),
  (machine, _, consumer) => machine.nextDeliveries(consumer, 1, 1).length,
  (machine, _, consumer) => machine.markSent(consumer, 2, 0),
  (machine, _, consumer) => machine.skipMissing(consumer, 2),
  (machine, _, consumer) => machine.endDispatch(consumer, 1, 0),
  (machine, _, consumer) => machine.acknowledgeUpTo(consumer, 1),
  (machine, _, consumer) => machine.postpone(consumer, 1, 5, 0),
  (machine) => machine.wake("ack/foo/1", 60_000),
  (machine) => machine.deliver("foo", 1, 0),
];

Deno.test("a follower ignores every call that is the leader's", () => {
  for (const run of LEADER_CALLS) {
    const { driver, call } = serving();
    driver.follow();
    const pending = () => [...driver.channel().subscriptions.values()].map((each) => [...each.pending]);
    const before = [driver.machine.snapshot(), pending()];
    assert.ok(!call(run), String(run));
    assert.deepEqual(
      [driver.machine.takeEffects(), driver.machine.snapshot(), pending()],
      [[], ...before],
      String(run),
    );
  }
});

Deno.test("every such call notes its channel, and leaves a snapshot in progress unchanged", () => {
  for (const run of LEADER_CALLS) {
    const { driver: { machine }, call } = serving();
    const [expected, position] = [machine.snapshot(), machine.changes.position()];
    const writer = machine.beginSnapshot();
    call(run);
    while (writer.step());
    assert.deepEqual(machine.changes.since(position)?.map(({ name }) => name), ["foo"], String(run));
    assert.deepEqual(writer.finish(), expected, String(run));
  }
});

Deno.test("a restored position is stored and reported, with an ack for its last message unless that is pending", () => {
  const restored = (lastSent: number, pending: number[]) => {
    const driver = new MachineDriver();
    driver.connect();
    const member = driver.sub({ durable: "d", group: "g" });
    driver.close(member);
    driver.publish(3);
    driver.machine.restorePending(member, lastSent, pending);
    const effects = driver.machine.takeEffects().map((each) =>
      "sequences" in each ? `${each.kind} ${each.sequences}` : each.kind
    );
    return [member.lastSent, member.group!.lastSent, [...member.pending.keys()], ...effects];
  };
  assert.deepEqual(restored(0, []), [0, 0, []]);
  assert.deepEqual(restored(1, [1]), [1, 1, [1], "store subscription", "sent 1"]);
  assert.deepEqual(restored(3, [1]), [3, 3, [1], "store subscription", "sent 1,3", "acked 3"]);
});

Deno.test("a new leader's statement comes in parts of whole subscriptions", () => {
  const driver = new MachineDriver();
  driver.connect();
  assert.deepEqual([...driver.machine.statement()], []);
  for (let i = 0; i < 2; i++) driver.sub({ inFlight: 3000 });
  driver.publish(3000);
  driver.sub();
  const parts = [...driver.machine.statement()];
  assert.deepEqual(parts.map((facts) => facts.map(({ sent }) => sent.length)), [[3000], [3000], [0]]);
});
