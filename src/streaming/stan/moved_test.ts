/**
 * Moved durables refuse their clients and name the destination, across restarts and on every replica, until they are
 * moved back.
 */
import assert from "node:assert/strict";
import { MachineDriver, type SubscribeOptions } from "../../../tests/support/machine/machine_driver.ts";
import { StartPosition } from "../../protocol/messages/client_messages.ts";
import { isRefusal } from "../../protocol/operations/outcomes.ts";
import { removalToJetStream, repositioning } from "./administration.ts";
import { durablesOf } from "./backlog.ts";
import { movedTo, refusalOfMoved } from "./moved.ts";
import { undeliveredTo } from "./subscription_condition.ts";

let inboxes = 0;
const newInbox = () => `_INBOX.moved.${++inboxes}`;
const consumer = { stream: "s", consumer: "c" };

const KINDS: Record<string, SubscribeOptions> = {
  durable: { durable: "d", position: StartPosition.first },
  "durable queue": { group: "g", durable: "d", position: StartPosition.first },
};

for (const [kind, options] of Object.entries(KINDS)) {
  Deno.test(`a ${kind} that has moved keeps its place, and refuses its clients until it is back`, () => {
    const driver = new MachineDriver();
    driver.connect("me");
    driver.publish(10);
    const subscription = driver.sub({ ...options, inFlight: 5 });
    driver.ack(subscription, 1, 3);
    const request = { clientId: "me", queueGroup: options.group ?? "", durableName: "d" };
    const refusal = () => refusalOfMoved(driver.channel(), request)?.text;
    assert.equal(refusal(), undefined);

    const apply = (operations: ReturnType<typeof removalToJetStream>) => {
      assert.deepEqual(operations.map((operation) => driver.applyOnly(operation)).filter(isRefusal), []);
      driver.settle();
    };
    const { state } = driver.machine;
    apply(removalToJetStream(state, [subscription], consumer, newInbox));
    const gone = "stan: durable has moved to JetStream: consumer c of stream s";
    assert.equal(refusal(), gone);
    const [kept, ...others] = driver.channel().subscriptions.values();
    assert.deepEqual([movedTo(kept!), others.length], [consumer, 0]);
    assert.deepEqual([...kept!.pending.keys()], [2, 4, 5, 6, 7]);
    assert.deepEqual([undeliveredTo(kept!, 1), [...durablesOf(driver.channel())]], [0, []]);
    assert.equal(refusalOfMoved(driver.channel(), { ...request, durableName: "other" }), undefined);

    driver.restart();
    assert.equal(refusal(), gone);
    const [stored] = driver.channel().subscriptions.values();
    apply(repositioning(driver.machine.state, stored!, { kind: "sequence", sequence: 5 }, newInbox));
    assert.equal(refusal(), undefined);
  });
}
