import assert from "node:assert/strict";
import { MachineDriver } from "../../../../tests/support/machine/machine_driver.ts";
import { messagesOf } from "../../../../tests/support/jetstream/stream_messages.ts";
import { VirtualClock } from "../../../../tests/support/virtual/virtual_clock.ts";
import type { Publish } from "../../../protocol/operations/operations.ts";
import { getDirectly } from "./direct_gets.ts";

const CHANNEL = "$JS.B";
const KEYS = ["k.a", "k.b"];

/** A bucket with two keys, whose store gets a write only at `finish`. */
function bucket() {
  const driver = new MachineDriver();
  const clock = new VirtualClock();
  driver.stream({ name: "B", subjects: ["k.*"], max_msgs_per_subject: 1, allow_direct: true }, CHANNEL);
  const channel = driver.channel(CHANNEL);
  const beginOverwrite = () => {
    const messages = messagesOf(KEYS.map((subject) => ({ subject })));
    const publish: Publish = { kind: "publish", channel: CHANNEL, time: driver.wall, messages };
    driver.machine.stage(publish, channel.last);
    return { finish: () => void driver.commit(publish) };
  };
  beginOverwrite().finish();
  const hooks = { beforeRead: () => {} };
  const read = (_: string, from: number, _to: number, _bytes: number, visit: (...stored: unknown[]) => boolean) => {
    hooks.beforeRead();
    const { bytes, bounds } = messagesOf([{ subject: KEYS[(from - 1) % 2]! }]);
    visit(from, bytes, bounds[0], bounds[1]);
    return from + 1;
  };
  const sequences: number[] = [];
  const publishAs = (
    _to: unknown,
    _subject: unknown,
    _reply: unknown,
    payload: Uint8Array,
    start: number,
    end: number,
  ) => {
    const [, sequence] = /Nats-Sequence: (\d+)/.exec(new TextDecoder().decode(payload.subarray(start, end))) ?? [];
    if (sequence !== undefined) sequences.push(Number(sequence));
  };
  const recorder = {
    channels: new Map([[CHANNEL, {
      get messages() {
        return { first: 1, last: channel.last };
      },
    }]]),
  };
  const deps = { machine: driver.machine, clock, recorder, reader: { read }, bus: { publishAs, maxPayload: 1e6 } };
  const request = { names: ["B"], text: `{"multi_last":["k.*"]}`, reply: new TextEncoder().encode("inbox") };
  const getAll = async () => (await getDirectly(deps as never, request as never), sequences);
  const getOne = () => getDirectly(deps as never, { ...request, names: ["B", "k", "a"], text: "" });
  return { clock, hooks, sequences, beginOverwrite, getAll, getOne };
}

Deno.test("a get is synchronous, unless the overwrite of its key is in flight", async () => {
  const { clock, sequences, beginOverwrite, getOne } = bucket();
  assert.deepEqual([getOne(), sequences], [undefined, [1]]);
  const { finish } = beginOverwrite();
  const replied = getOne();
  await clock.advance(20);
  finish();
  await clock.advance(20);
  await replied;
  assert.deepEqual(sequences, [1, 3]);
});

Deno.test("multi_last waits for keys whose overwrite is in flight", async () => {
  const { clock, beginOverwrite, getAll } = bucket();
  const { finish } = beginOverwrite();
  const sequences = getAll();
  await clock.advance(20);
  finish();
  await clock.advance(20);
  assert.deepEqual(await sequences, [3, 4]);
});

Deno.test("multi_last returns the new values of keys that are overwritten after its lookup", async () => {
  const { hooks, beginOverwrite, getAll } = bucket();
  hooks.beforeRead = () => {
    hooks.beforeRead = () => {};
    beginOverwrite().finish();
  };
  assert.deepEqual(await getAll(), [3, 4]);
});
