import assert from "node:assert/strict";
import type { Priorities } from "../../../protocol/jetstream/mod.ts";
import { type PinChange, PriorityGroup } from "./priority_group.ts";
import { type PullRequest, readPullRequest } from "./pull_requests.ts";

const SECOND = 1_000_000_000;

function preferring(priorities: Priorities) {
  const told: PinChange[] = [];
  const config = { priority_groups: ["g"], ...priorities };
  const priorityGroup = new PriorityGroup(() => config, (change) => told.push(change));
  const ask = (priorityOptions: object, now = 0) => {
    const text = JSON.stringify({ batch: 5, group: "g", ...priorityOptions });
    const request = readPullRequest(new Uint8Array(1), text, config, now);
    return typeof request === "string" ? request : priorityGroup.refusalOf(request, now) ?? request;
  };
  return { priorityGroup, ask, told };
}

Deno.test("a pull request must name the group, and must not use the options of another policy", () => {
  const refusals = (priorities: Priorities, ...options: object[]) => options.map(preferring(priorities).ask);
  const bad = (reason: string) => `400 Bad Request - ${reason}`;
  assert.deepEqual(refusals({ priority_policy: "overflow" }, { group: "" }, { group: "h" }, { id: "x" }), [
    bad("Priority Group missing"),
    bad("Invalid Priority Group"),
    bad("Not a Pinned Client Priority consumer"),
  ]);
  assert.deepEqual(
    refusals({ priority_policy: "prioritized" }, { min_pending: 1 }, { priority: -1 }, { priority: 10 }),
    [
      bad("Not a Overflow Priority consumer"),
      bad("Priority must be between 0 and 9"),
      bad("Priority must be between 0 and 9"),
    ],
  );
});

Deno.test("an overflow request is served only above its pending or ack-pending threshold", () => {
  const { priorityGroup, ask } = preferring({ priority_policy: "overflow" });
  const requests = [ask({ min_pending: 10 }), ask({ min_pending: 10, min_ack_pending: 3 }), ask({})] as PullRequest[];
  const [byWaiting, byEither, always] = requests;
  const chosen = (waiting: number, unacknowledged: number) => {
    const load = { waiting, unacknowledged };
    return [priorityGroup.choose(requests, load), priorityGroup.wanted(requests, load)];
  };
  assert.deepEqual(chosen(9, 2), [always, 5]);
  assert.deepEqual(chosen(9, 3), [byEither, 10]);
  assert.deepEqual(chosen(11, 0), [byWaiting, 9]);
});

Deno.test("requests with a lower priority number are served first", () => {
  const { priorityGroup, ask } = preferring({ priority_policy: "prioritized" });
  const requests = [ask({ priority: 3 }), ask({ priority: 1 }), ask({ priority: 1 })] as PullRequest[];
  const load = { waiting: 1, unacknowledged: 0 };
  assert.deepEqual([priorityGroup.choose(requests, load), priorityGroup.wanted(requests, load)], [requests[1], 15]);
});

Deno.test("the pinned client gets all messages until it times out or is unpinned", () => {
  const { priorityGroup, ask, told } = preferring({ priority_policy: "pinned_client", priority_timeout: 2 * SECOND });
  const load = { waiting: 9, unacknowledged: 0 };
  const requests = [ask({}), ask({})] as PullRequest[];
  assert.equal(priorityGroup.wanted(requests, load), 5);
  priorityGroup.served(priorityGroup.choose(requests, load)!, "one", 0n, 1_000);
  assert.deepEqual([priorityGroup.choose(requests, load), priorityGroup.until], [requests[0], 3_000]);
  assert.equal(ask({ id: "two" }), "423 Nats-Pin-Id mismatch");
  assert.equal((ask({ id: "one" }, 2_500) as PullRequest).left, 5);
  assert.equal(priorityGroup.until, 4_500);
  assert.equal(priorityGroup.unpin("timeout"), "one");
  assert.equal(ask({ id: "one" }), "423 Nats-Wrong-Pin-Id");
  assert.equal(priorityGroup.choose(requests, load), requests[1]);
  assert.equal(priorityGroup.unpin("admin"), undefined);
  assert.deepEqual(told, [{ pinned_id: "one" }, { reason: "timeout" }]);
});
