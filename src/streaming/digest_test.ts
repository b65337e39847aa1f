import assert from "node:assert/strict";
import { StreamDriver } from "../../tests/support/machine/stream_driver.ts";
import { DEFAULT_LIMITS } from "../protocol/limits.ts";
import { decodeOperations, encodeOperations } from "../protocol/operations/operation_codec.ts";
import type { Operation } from "../protocol/operations/operations.ts";
import { DIGEST_SCHEME } from "./digest.ts";
import { Machine } from "./machine.ts";

const settings = { heartbeatInterval: 1000, heartbeatTimeout: 1000, heartbeatFailCount: 3 };

const connect: Operation = {
  kind: "connect",
  clientId: "me",
  heartbeatInbox: "hb",
  connId: Uint8Array.of(1),
  protocol: 1,
  pingInterval: 0,
  pingMaxOut: 0,
  replace: false,
};
const create: Operation = { kind: "create channel", channel: "foo" };

/** Two messages of `sizes` bytes, with `gap` foreign bytes between them as in a batch for several channels. */
function publish(sizes: readonly number[], gap: number, time = 5n): Operation {
  const bounds: number[] = [];
  let at = gap;
  for (const size of sizes) {
    bounds.push(at, at + size, at + size + 2, at + size + 4, at + size + 6);
    at += size + 6 + gap;
  }
  const messages = { count: sizes.length, bytes: new Uint8Array(at), bounds: Int32Array.from(bounds) };
  return { kind: "publish", channel: "foo", time, messages };
}

function after(operations: readonly Operation[], machine = new Machine(settings)): Machine {
  operations.forEach((operation, i) => machine.apply(operation, i + 1, 0));
  return machine;
}

Deno.test("replicas that applied the same operations have the same digest, however the batch was packed", () => {
  const operations = [connect, create, publish([10, 20], 7), publish([1], 0)];
  const leader = after(operations);
  const follower = after(decodeOperations(encodeOperations(operations)));
  assert.notEqual(leader.state.digest, 0);
  assert.equal(follower.state.digest, leader.state.digest);
});

Deno.test("a changed, skipped or repeated operation changes the digest", () => {
  const digests = [
    [connect, create, publish([10, 20], 0)],
    [connect, create, publish([10, 21], 0)],
    [connect, create, publish([10, 20], 0, 6n)],
    [connect, create, publish([30], 0)],
    [connect, create],
    [create, publish([10, 20], 0)],
    [connect, create, create, publish([10, 20], 0)],
    [connect, create, publish([10, 20], 0), publish([10, 20], 0)],
    [connect, create, publish([10, 20], 0), { kind: "disconnect", clientId: "me" } as const],
    [connect, create, publish([10, 20], 0), { kind: "expire", channel: "foo", incarnation: 2, first: 2 } as const],
  ].map((operations) => after(operations).state.digest);
  assert.equal(new Set(digests).size, digests.length);
});

Deno.test("the digest is part of the snapshot", () => {
  const machine = after([connect, create, publish([10], 0)]);
  const other = new Machine(settings);
  other.restore(machine.snapshot());
  assert.equal(other.state.digest, machine.state.digest);
  assert.equal(after([publish([3], 0)], other).state.digest, after([publish([3], 0)], machine).state.digest);
});

Deno.test("an unknown digest stays unknown until a committed set limits recomputes it from the whole state", () => {
  const limits: Operation = { kind: "set limits", maxChannels: 7, channels: DEFAULT_LIMITS.channels };
  const known = after([connect, create, publish([10], 0)]);
  const unknown = new Machine(settings);
  unknown.restore(known.snapshot());
  unknown.state.digest = 0;
  assert.equal(after([publish([3], 0)], unknown).state.digest, 0);
  after([publish([3], 0), limits], known);
  assert.equal(after([limits], unknown).state.digest, known.state.digest);
  const other = after([connect, create, publish([10], 0), limits]);
  assert.notEqual(other.state.digest, known.state.digest);
});

Deno.test("the digest of a history changes only with its scheme, because nodes of different releases compare it", () => {
  const driver = new StreamDriver({ retention: "interest" }, { clustered: true });
  const digests: number[] = [];
  const note = (..._: unknown[]) => digests.push(driver.machine.state.digest);
  const [{ sub }] = [driver.named("c"), driver.named("d")];
  note(driver.connect(), driver.connect(), driver.sub(), driver.add("a.x", "a.y", "a.z"));
  note(driver.change({ kind: "commit acks", subscriptionId: sub.id, acknowledged: [3, 3], exhausted: [1, 1] }));
  note(driver.change({ kind: "mark time", offset: 5n, at: 1n, closes: true }));
  note(driver.limitDeliveries({}));
  assert.deepEqual([DIGEST_SCHEME, digests], [1, [1735843619, 89818787, 2986556289, 807771086]]);
});
