import assert from "node:assert/strict";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { CopyFailed } from "./copy_failed.ts";
import { Copying, type CopyingDependencies } from "./copying.ts";
import { Pace } from "./pace.ts";

Deno.test('a prompt "no leader" reply is retried after a pause', async () => {
  const clock = new VirtualClock();
  const asked: number[] = [];
  const source = {
    channels: async () => {
      asked.push(clock.now());
      if (asked.length === 1) return [{ name: "foo", last_seq: 1 }];
      throw new CopyFailed(asked.length < 4 ? "again" : "impossible", "no server replies");
    },
    look: () => new Promise(() => {}),
  };
  const parts = { source, clock, pace: new Pace(0), follows: true, tell() {} };
  const planned = () => [{ channel: "foo", stream: "foo" }];
  const copying = new Copying({ ...parts, planned } as unknown as CopyingDependencies).run();
  const ended = assert.rejects(copying, /^CopyFailed: no server replies/);
  await clock.advance(2_000);
  await ended;
  assert.deepEqual(asked.map((at) => at - asked[0]!), [0, 200, 400, 600]);
});
