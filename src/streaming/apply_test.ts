/**
 * Applying a committed entry never throws, whatever a release let into the log, and every replica has the same result.
 */
import assert from "node:assert/strict";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import { rounds } from "../../tests/support/series.ts";
import { messagesOf } from "../../tests/support/jetstream/stream_messages.ts";
import { readStreamConfig } from "../protocol/jetstream/mod.ts";
import { decodeOperations, encodeOperations } from "../protocol/operations/operation_codec.ts";
import type { Operation } from "../protocol/operations/operations.ts";
import { Machine } from "./machine.ts";

const SETTINGS = { heartbeatInterval: 1_000, heartbeatTimeout: 100, heartbeatFailCount: 3 };
const CHANNELS = ["a.x", "$JS.s", "$JS.t", "missing"];
const SUBJECTS = ["a.x", "a.y", "a.*", "a.>", ">", "a..b", "", "a/b", "é"];
const HEADERS = [
  "Nats-Rollup: all",
  "Nats-Rollup: sub",
  "Nats-Rollup: other",
  "Nats-TTL: 1s",
  "Nats-TTL: -5",
  "Nats-TTL: 1e400h",
  "Nats-Msg-Id: 1",
  "Nats-Expected-Last-Subject-Sequence: NaN",
  "Nats-Expected-Last-Subject-Sequence-Subject: >.a",
];
/** Values that validation should have stopped, or that only one release accepts. */
const SETTINGS_OF_STREAMS = [
  { republish: { src: "a.>", dest: "" } },
  { subject_transform: { src: "", dest: "{{wildcard(9)}}" } },
  { subjects: [] },
  { subjects: ["a.x"] },
  { subjects: ["a.>", "a..b"] },
  { max_msgs: 2 },
  { max_msgs: -7, max_msgs_per_subject: 1 },
  { max_bytes: 1 },
  { max_bytes: 200, discard: "new" },
  { max_age: 2 ** 63 },
  { retention: "interest" },
  { retention: "workqueue" },
  { sealed: true },
  { allow_rollup_hdrs: true, allow_msg_ttl: true },
  { duplicate_window: 0 },
];

function randomOperation(random: SeededRandom, machine: Machine): Operation {
  const channel = random.pick(CHANNELS);
  const { incarnation = 0, last = 0 } = machine.state.channels.get(channel) ?? {};
  const sequence = () => random.pick([0, 1, last, last + 1, Math.max(0, last - random.below(9)), 2 ** 53 - 1]);
  switch (random.below(12)) {
    case 0:
      return { kind: "create channel", channel: random.pick(CHANNELS.slice(0, 3)), last: random.pick([0, 0, 2 ** 40]) };
    case 1:
    case 2: {
      const usual = readStreamConfig({ name: channel.at(-1), subjects: [channel === "a.x" ? "a.x" : "b.*"] }, {
        replicas: 1,
      });
      const config = JSON.stringify({
        ...usual,
        ...random.pick(SETTINGS_OF_STREAMS),
        ...random.pick(SETTINGS_OF_STREAMS),
      });
      return {
        kind: "set stream",
        channel,
        config,
        created: 1n,
        version: random.pick([0, 0, 2]),
        first: random.pick([0, last]),
      };
    }
    case 3:
      return {
        kind: "purge",
        channel,
        incarnation,
        filter: random.pick(SUBJECTS),
        before: sequence(),
        keep: sequence(),
      };
    case 4:
      return { kind: "delete message", channel, incarnation, sequence: sequence() };
    case 5:
      return { kind: "expire", channel, incarnation, first: sequence(), byOperator: random.chance(0.5) };
    case 6:
      return {
        kind: "remove messages",
        channel,
        incarnation,
        removed: [last, last + 2],
        exhausted: [last - 1, last].map((n) => Math.max(0, n)),
      };
    case 7:
      return { kind: "delete channel", channel, incarnation, last: random.pick([last, 0, 0, 0]) };
    default: {
      const published = Array.from({ length: random.between(1, 4) }, () => {
        return { subject: random.pick(SUBJECTS), lines: HEADERS.filter(() => random.chance(0.1)) };
      });
      return { kind: "publish", channel, time: 5n, messages: messagesOf(published), conditional: true };
    }
  }
}

function apply(machine: Machine, entry: Uint8Array, index: number) {
  const [operation] = decodeOperations(entry) as [Operation];
  if (operation.kind === "publish") machine.stage(operation, machine.state.channels.get(operation.channel)?.last ?? 0);
  return machine.apply(operation, index, 0);
}

Deno.test("invalid stream entries apply without an exception, with the same result after a snapshot", () => {
  for (let seed = 1; seed <= rounds(60, 2_000); seed++) {
    const random = new SeededRandom(seed);
    const [leader, follower] = [new Machine(SETTINGS), new Machine(SETTINGS)];
    for (let index = 1; index <= 150; index++) {
      const entry = encodeOperations([randomOperation(random, leader)]);
      assert.deepEqual(apply(follower, entry, index), apply(leader, entry, index), `seed ${seed}, entry ${index}`);
      assert.equal(follower.state.digest, leader.state.digest);
      if (random.chance(0.05)) follower.restore(leader.snapshot());
    }
  }
});
