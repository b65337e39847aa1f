import assert from "node:assert/strict";
import { ampleMemory } from "../../../tests/support/virtual/ample_memory.ts";
import type { Clock } from "../../ports/clock.ts";
import { MsgProto } from "../../protocol/messages/client_messages.ts";
import type { Operation } from "../../protocol/operations/operations.ts";
import { openMemoryStore } from "../../store/mod.ts";
import { Machine } from "../../streaming/mod.ts";
import type { Recorder } from "./recorder.ts";
import { Replica } from "./replica.ts";
import { packStored } from "./stored_message.ts";
import { recorderOf } from "../../../tests/support/machine/recorder.ts";

const UNLIMITED = { maxSubscriptions: 0, maxMessages: 0, maxBytes: 0, maxAge: 0n, maxInactivity: 0n };
const LIMITS: Operation = { kind: "set limits", maxChannels: 0, channels: [{ pattern: ">", ...UNLIMITED }] };

/** A machine with the given number of channels, and a replica on a clock that each read advances by `look` ms. */
function setUp(channels: number, look: number) {
  const machine = new Machine({ heartbeatInterval: 1, heartbeatTimeout: 1, heartbeatFailCount: 1 });
  machine.apply(LIMITS, 1, 0);
  for (let i = 0; i < channels; i++) machine.apply({ kind: "create channel", channel: `foo.${i}` }, 2 + i, 0);
  machine.takeEffects();
  /** Steps of each turn. */
  const turns: number[] = [0];
  const begin = machine.beginSnapshot.bind(machine);
  machine.beginSnapshot = (firstOf) => {
    const writing = begin(firstOf);
    const step = writing.step.bind(writing);
    writing.step = () => {
      turns[turns.length - 1]!++;
      return step();
    };
    return writing;
  };
  let now = 0;
  let betweenTurns = () => {};
  const clock: Clock = {
    now: () => now += look,
    soon(run: () => void) {
      turns.push(0);
      betweenTurns();
      queueMicrotask(run);
    },
    wakeAt: (_at: number, run: () => void) => clock.soon(run),
  } as unknown as Clock;
  const replica = new Replica(
    {
      memory: ampleMemory(),
      machine,
      clock,
      outbound: { reportNow() {} },
      recorder: { channels: new Map() },
    } as never,
  );
  return { machine, replica, turns, eachTurn: (run: () => void) => betweenTurns = run };
}

Deno.test("a large snapshot is written in slices and ignores operations applied meanwhile", async () => {
  const { machine, replica, turns, eachTurn } = setUp(5_000, 0);
  const expected = machine.snapshot();
  let index = 10_000;
  eachTurn(() => {
    const n = index++;
    machine.apply({ kind: "create channel", channel: `bar.${n}` }, n, 0);
    machine.apply({ kind: "expire", channel: `foo.${n % 5_000}`, incarnation: 2 + (n % 5_000), first: 1 }, n, 0);
    machine.apply(
      { kind: "delete channel", channel: `foo.${4_999 - (n % 100)}`, incarnation: 5_001 - (n % 100), last: 0 },
      n,
      0,
    );
  });
  assert.deepEqual(await replica.snapshot(), expected);
  assert.ok(turns.length > 70, `${turns.length} turns`);
  assert.ok(Math.max(...turns) <= 64, `${Math.max(...turns)} steps in one turn`);
  assert.ok(machine.state.channels.size > 4_900);
});

Deno.test("where a step takes long, a turn has fewer of them", async () => {
  const { replica, turns } = setUp(200, 2);
  await replica.snapshot();
  assert.ok(Math.max(...turns.slice(1)) <= 3, `${Math.max(...turns.slice(1))} steps in one turn`);
});

const warnings: string[] = [];

function emptyRecorder(): Recorder {
  const store = openMemoryStore({ limits: { maxChannels: 0, global: UNLIMITED } });
  return recorderOf(store, warnings);
}

/** A replica with one channel, whose store is empty or left by an earlier replica. */
async function storing(recorder = emptyRecorder()) {
  const machine = new Machine({ heartbeatInterval: 1, heartbeatTimeout: 1, heartbeatFailCount: 1 });
  const replica = new Replica({
    memory: ampleMemory(),
    machine,
    clock: { now: () => 0 },
    outbound: { perform() {}, takeRefused: () => [] },
    recorder,
    published() {},
  } as never);
  await replica.apply([{ kind: "create channel", channel: "foo" }], 1);
  const messages = () => recorder.channels.get("foo")!.messages;
  const held = () => {
    const held: string[] = [];
    messages().read(1, messages().last, 1e9, (sequence, buffer, start, end) => {
      const { data, timestamp } = MsgProto.decode(buffer, start, end);
      held.push(`${sequence} ${new TextDecoder().decode(data)}@${timestamp}`);
      return true;
    });
    return held;
  };
  return { replica, recorder, held };
}

function publishOf(text: string, time: bigint): Operation {
  const fields = MsgProto.encode({ subject: "foo", data: new TextEncoder().encode(text) });
  return { kind: "publish", channel: "foo", time, messages: packStored([fields]) };
}

Deno.test("a channel's timestamps never decrease, within a batch or after all its messages are removed", async () => {
  const { replica, recorder, held } = await storing();
  await replica.apply([publishOf("a", 200n), publishOf("b", 150n)], 2);
  assert.deepEqual(held(), ["1 a@200", "2 b@200"]);
  recorder.evictBefore("foo", 3);
  await replica.apply([publishOf("c", 160n), publishOf("d", 300n), publishOf("e", 170n)], 3);
  assert.deepEqual(held(), ["3 c@200", "4 d@300", "5 e@300"]);
});

Deno.test("a replayed message is recognised by its timestamp, even if its predecessor is removed", async () => {
  const { replica, recorder, held } = await storing();
  const batches = [[publishOf("a", 100n)], [publishOf("b", 200n), publishOf("c", 150n)], [publishOf("d", 160n)]];
  for (const [i, batch] of batches.entries()) await replica.apply(batch, 2 + i);
  recorder.evictBefore("foo", 3);
  const started = await storing(recorder);
  for (const [i, batch] of batches.entries()) await started.replica.apply(batch, 2 + i);
  assert.deepEqual([held(), warnings], [["3 c@200", "4 d@200"], []]);
});

Deno.test("a small state is written at once", () => {
  const { machine, replica } = setUp(10, 0);
  assert.deepEqual(replica.snapshot(), machine.snapshot());
});

Deno.test("evictions are counted by the limit that caused them, and replays are not counted", async () => {
  const { replica, recorder } = await storing();
  let index = 1;
  const apply = (...operations: Operation[]) => replica.apply(operations, ++index);
  const limit = (limits: object) =>
    apply({ kind: "set limits", maxChannels: 0, channels: [{ pattern: ">", ...UNLIMITED, ...limits }] });
  await limit({ maxMessages: 3 });
  await apply(...[1n, 2n, 3n, 4n, 5n].map((time) => publishOf("x", time)));
  assert.deepEqual(recorder.removals, { max_age: 0, max_msgs: 2, max_bytes: 0, max_inactivity: 0, operator: 0 });
  await apply({ kind: "expire", channel: "foo", incarnation: 1, first: 4 });
  assert.deepEqual(recorder.removals, { max_age: 1, max_msgs: 2, max_bytes: 0, max_inactivity: 0, operator: 0 });
  await limit({ maxBytes: 1 });
  await apply(publishOf("x", 6n));
  assert.deepEqual(recorder.removals, { max_age: 1, max_msgs: 2, max_bytes: 2, max_inactivity: 0, operator: 0 });
  await apply({ kind: "delete channel", channel: "foo", incarnation: 1, last: 6 });
  assert.deepEqual(recorder.removals, { max_age: 1, max_msgs: 2, max_bytes: 2, max_inactivity: 1, operator: 0 });
});
