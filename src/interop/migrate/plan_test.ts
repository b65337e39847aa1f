/** A plan survives a round trip through its file, and mistakes are reported with their position. */
import assert from "node:assert/strict";
import fc from "fast-check";
import type { ChannelView } from "../../protocol/administration.ts";
import { CopyFailed } from "./copy_failed.ts";
import { Planner } from "./plan.ts";
import { planText, readPlan } from "./plan_file.ts";

function channel(name: string, more: Partial<ChannelView> = {}): ChannelView {
  const limits = { max_subs: 0, max_msgs: 0, max_bytes: 0, max_age: "0s", max_inactivity: "0s" };
  const size = { msgs: 0, bytes: 0, first_seq: 0, last_seq: 0, last_time: "", subs_count: 0 };
  return { name, incarnation: 1, ...size, ...limits, ...more };
}

function read(text: string) {
  return readPlan("plan.conf", { read: () => text, env: () => undefined });
}

Deno.test("a plan's file contains the whole plan", () => {
  const views = fc.uniqueArray(
    fc.record({ name: fc.string({ unit: "binary", minLength: 1 }), max_msgs: fc.nat(), hours: fc.nat(5_000) }),
    { selector: ({ name }) => name },
  );
  fc.assert(
    fc.property(views, (all) => {
      const channels = all.map(({ name, max_msgs, hours }) => channel(name, { max_msgs, max_age: `${hours}h0m0s` }));
      const plan = new Planner({ replicas: 3 }).plan(channels);
      assert.deepEqual(read(planText(plan)), plan.streams);
    }),
    { seed: 1 },
  );
});

Deno.test("limits carry over, with headroom for a stream's overhead per message", () => {
  const limited = channel("a", { max_msgs: 10, max_bytes: 1_000, max_age: "24h0m0s", max_subs: 5 });
  const [stream] = new Planner({ replicas: 1 }).plan([limited]).streams;
  assert.deepEqual(stream, {
    ...{ channel: "a", stream: "a", storage: "file", replicas: 1 },
    ...{ maxMessages: 10, maxBytes: 2_500, maxAge: 86_400_000, maxConsumers: 15, consumers: [] },
  });
});

Deno.test("what cannot be migrated is listed", () => {
  const channels = [channel("a b"), channel("$SYS.x"), channel("c", { max_inactivity: "1h0m0s" })];
  const { streams, losses } = new Planner({ replicas: 1 }).plan(channels);
  assert.deepEqual(streams.map((stream) => stream.channel), ["c"]);
  const text = losses.join("\n");
  for (const part of ['"a b" cannot be a stream', '"$SYS.x" cannot be', "not deleted when inactive"]) {
    assert.ok(text.includes(part));
  }
});

Deno.test("an invalid file is refused with position and reason", () => {
  const good = planText(new Planner({ replicas: 1 }).plan([channel("a")]));
  const wrong: [string, RegExp][] = [
    [good.replace("storage: file", "storage: tape"), /plan\.conf:\d+:\d+: storage should be file or memory/],
    [good.replace('stream: "a"', 'stream: "a.b"'), /plan\.conf:\d+:\d+: stream should be a stream's name/],
    [good.replace("replicas: 1", "replicas: 0"), /replicas should be a whole number from 1 on/],
    [good.replace('max_age: "0s"', "max_age: long"), /max_age should be a duration/],
    [good.replace("max_msgs", "max_messages"), /max_msgs is missing/],
    [good.replace("replicas: 1", "replicas: 1\ncolour: red"), /"colour" is not known here/],
    [good.replace(/\{[^]*\}/, "$&\n$&"), /channel "a" appears twice/],
    ["streams: 7", /streams should be a list/],
    ["streams: [", /plan cannot be read/],
  ];
  for (const [text, reason] of wrong) {
    assert.throws(
      () => read(text),
      (error) => error instanceof CopyFailed && reason.test(error.message),
      String(reason),
    );
  }
});
