import assert from "node:assert/strict";
import { MachineDriver } from "../../../tests/support/machine/machine_driver.ts";
import { recordOf, setDeadline, sortDeadlines } from "./subscription.ts";
import { initialLeaderState, type LeaderState, resetLeaderState } from "./subscription_state.ts";

function connected(): MachineDriver {
  const driver = new MachineDriver();
  driver.connect();
  return driver;
}

function usedState(): LeaderState {
  return {
    ...{
      initialised: true,
      onHold: true,
      suspect: true,
      toResend: [1],
      unsent: new Set([1]),
      freshAcks: 1,
      evicted: 1,
    },
    ...{ retryAt: 1, retryAfter: 1, uncertainUpTo: 1, wakeAt: 1, latestDeadline: 1, disorder: 1 },
  };
}

Deno.test("a change of the leader resets all of a subscription's leader state", () => {
  const state = usedState();
  resetLeaderState(state);
  assert.deepEqual(state, initialLeaderState());
});

Deno.test("a closed durable keeps nothing of its last connection", () => {
  const driver = connected();
  const durable = Object.assign(driver.sub({ durable: "d" }), usedState());
  driver.close(durable);
  const { initialised, onHold, suspect, toResend, unsent, uncertainUpTo, wakeAt } = durable;
  assert.deepEqual([initialised, onHold, suspect, toResend], [false, false, false, undefined]);
  assert.deepEqual([unsent.size, uncertainUpTo, wakeAt, driver.channel().byAckInbox.size], [0, 0, Infinity, 0]);
});

Deno.test("deadlines are sorted again once they are more than 100 ms out of order", () => {
  const subscription = connected().sub();
  const order = (sequence: number, deadline: number) => {
    setDeadline(subscription, sequence, deadline);
    sortDeadlines(subscription);
    return `${[...subscription.pending.keys()]} ${subscription.disorder} ${subscription.latestDeadline}`;
  };
  assert.deepEqual([order(3, 500), order(2, 400.5), order(4, 450)], ["3 0 500", "3,2 100 500", "3,2,4 100 500"]);
  assert.deepEqual([order(1, 450), order(3, 399)], ["3,2,4,1 100 500", "3,2,1,4 0 450"]);
});

Deno.test("a consumer's ack wait is recorded in whole seconds, at least one", () => {
  const driver = connected();
  driver.stream();
  const seconds = [1e6, 1e9, 1.1e9, 3e18].map((wait, i) => recordOf(driver.consumer(`c${i}`, { ack_wait: wait }).sub));
  assert.deepEqual(seconds.map(({ ackWaitInSecs }) => ackWaitInSecs), [1, 1, 2, 2 ** 31 - 1]);
});
