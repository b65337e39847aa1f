import assert from "node:assert/strict";
import { type PullRequest, PullRequests, readPullRequest } from "./pull_requests.ts";

const inbox = new TextEncoder().encode("_INBOX.a");
const SECOND = 1_000_000_000;

function asked(request: object | string, limits = {}): PullRequest | string {
  return readPullRequest(inbox, typeof request === "string" ? request : JSON.stringify(request), limits, 1_000);
}

function queue(...requests: (object | string)[]): PullRequests {
  const waiting = new PullRequests();
  for (const request of requests) waiting.add(asked(request) as PullRequest);
  return waiting;
}

Deno.test("a request is empty, a number or an object", () => {
  assert.equal((asked("") as PullRequest).left, 1);
  assert.equal((asked({ batch: 2, from_a_newer_client: true }) as PullRequest).left, 2);
  assert.equal((asked("7") as PullRequest).left, 7);
  const whole = asked({ batch: 3, expires: 2 * SECOND, idle_heartbeat: SECOND, max_bytes: 100, no_wait: true });
  assert.deepEqual(whole, {
    inbox,
    text: '{"batch":3,"expires":2000000000,"idle_heartbeat":1000000000,"max_bytes":100,"no_wait":true}',
    at: 1_000,
    left: 3,
    bytesLeft: 100,
    until: 3_000,
    isNoWait: true,
    heartbeat: 1_000,
    heartbeatAt: 2_000,
    hasSome: false,
  });
});

Deno.test("a request that exceeds the consumer's limits or is malformed is refused with its status", () => {
  const limits = { max_batch: 2, max_expires: SECOND, max_bytes: 10 };
  const refused: [object | string, string][] = [
    [{ batch: 3 }, "409 Exceeded MaxRequestBatch of 2"],
    [{ batch: 1, expires: 2 * SECOND }, "409 Exceeded MaxRequestExpires of 1s"],
    [{ batch: 1, max_bytes: 11 }, "409 Exceeded MaxRequestMaxBytes of 10"],
    [{ batch: 1, expires: SECOND, idle_heartbeat: SECOND }, "400 Bad Request - heartbeat value too large"],
    [{ batch: "many" }, "400 Bad Request - batch"],
  ];
  for (const [request, status] of refused) assert.equal(asked(request, limits), status);
  assert.match(asked("{") as string, /^400 Bad Request - /);
});

Deno.test("requests are served round-robin, and end when their batch is complete", () => {
  const waiting = queue({ batch: 1 }, { batch: 2 });
  const [first, second] = [waiting.next, (waiting.served(1, 0), waiting.next)];
  assert.notEqual(first, second);
  assert.deepEqual([waiting.count, waiting.left], [1, 2]);
  waiting.served(1, 0);
  waiting.served(1, 0);
  assert.deepEqual([waiting.count, waiting.left, waiting.next], [0, 0, undefined]);
});

Deno.test("a request ends when its bytes are used up, even if its batch is incomplete", () => {
  const waiting = queue({ batch: 5, max_bytes: 30 });
  waiting.served(10, 0);
  assert.deepEqual([waiting.count, waiting.left], [1, 4]);
  waiting.served(20, 0);
  assert.deepEqual([waiting.count, waiting.left], [0, 0]);
});

Deno.test("expired requests are removed, and idle ones get periodic heartbeats", () => {
  const waiting = queue({ batch: 1, expires: SECOND }, { batch: 2, expires: 4 * SECOND, idle_heartbeat: SECOND });
  assert.equal(waiting.wakeAt, 2_000);
  assert.equal(waiting.takeOver(({ until }) => until <= 2_000).length, 1);
  assert.equal(waiting.left, 2);
  assert.equal(waiting.takeQuiet(2_000).length, 1);
  assert.equal(waiting.takeQuiet(2_000).length, 0);
  assert.equal(waiting.wakeAt, 3_000);
});
