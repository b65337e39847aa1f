import assert from "node:assert/strict";
import { silentLog } from "../../../ports/log.ts";
import { VirtualClock } from "../../../../tests/support/virtual/virtual_clock.ts";
import type { Operation } from "../../../protocol/operations/operations.ts";
import { millisFromNanos } from "../../../protocol/units.ts";
import { SubjectIndex } from "../../../streaming/contents/subject_index.ts";
import { ClusterTime, Timers } from "../../replica/mod.ts";
import { MessageExpirer } from "./message_ttl.ts";
import { ChannelChanges } from "../../../streaming/mod.ts";

/** A stream with one message that has a TTL of one second, and one without a TTL. */
const NO_TIME = {
  recorded: () => undefined,
  isLeading: () => true,
  mayRecord: () => false,
  author: "a",
  steps: "",
  newest: 0n,
};

function watched() {
  const clock = new VirtualClock();
  const index = new SubjectIndex();
  for (const [sequence, subject] of [[1, "a"], [2, "b"]] as const) index.add(sequence, subject, 10);
  index.ending.add(1, millisFromNanos(clock.wall()) + 1_000, index);
  const channel = {
    name: "s",
    incarnation: 7,
    timeMarks: [],
    stream: { index, contents: index, account: "", config: { name: "s", max_age: 0, allow_msg_ttl: true } },
  };
  const commits: { readonly at: number; readonly operations: readonly Operation[] }[] = [];
  const journal = {
    mayServe: true,
    agreedTime: { earliest: clock.wall(), latest: clock.wall() },
    flushReports: () => {},
    commit: (operations: readonly Operation[]) => {
      commits.push({ at: clock.now(), operations });
      index.remove(1);
      index.ending.delete(1);
      return [{ kind: "done" }];
    },
  };
  const channels = new Map([["s", channel]]);
  const parts = {
    clock: new ClusterTime({ clock, log: silentLog, cluster: journal, ...NO_TIME }),
    ...{ journal, timers: new Timers(clock), outbound: { leading: true }, publisher: { flush: () => {} } },
    machine: { state: { streams: channels, channels }, changes: new ChannelChanges(channels as never) },
    recorder: { channels: new Map([["s", { messages: { last: 1 } }]]) },
  };
  const times = new MessageExpirer(parts as unknown as ConstructorParameters<typeof MessageExpirer>[0]);
  return { clock, journal, commits, times, begun: clock.now() };
}

Deno.test("a message expires at its TTL, not half a second later", async () => {
  const { clock, commits, times, begun } = watched();
  await times.watch();
  await clock.advance(3_000);
  assert.equal(commits.length, 1);
  const [{ at, operations }] = commits as [(typeof commits)[number]];
  assert.ok(at - begun >= 1_000 && at - begun < 1_050, `after ${at - begun} ms`);
  assert.deepEqual(operations, [{
    kind: "remove messages",
    channel: "s",
    incarnation: 7,
    removed: [1, 1],
    exhausted: [],
  }]);
});

Deno.test("a leader with a skewed clock expires nothing", async () => {
  const { clock, journal, commits, times } = watched();
  const certain = journal.agreedTime;
  journal.agreedTime = { ...certain, earliest: certain.earliest - 3_600_000_000_000n };
  await times.watch();
  await clock.advance(3_000);
  assert.equal(commits.length, 0);
  journal.agreedTime = certain;
  await clock.advance(1_000);
  assert.equal(commits.length, 1);
});
