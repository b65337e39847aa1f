import assert from "node:assert/strict";
import { ChannelJobs } from "./channel_jobs.ts";

Deno.test("a channel's jobs run in turn, a deletion waits for them, and a failed one allows new jobs", async () => {
  const [jobs, channel, done] = [new ChannelJobs(), {}, [] as string[]];
  const job = (name: string) => async () => {
    done.push(`${name} begins`);
    for (let i = 0; i < 20; i++) await Promise.resolve();
    done.push(`${name} ends`);
  };
  const first = jobs.run(channel, job("a"));
  void jobs.run(channel, job("b"));
  await first;
  await Promise.resolve();
  await assert.rejects(jobs.delete(channel, () => job("deletion")().then(() => Promise.reject(new Error("failed")))));
  await jobs.run(channel, job("c"));
  await jobs.delete(channel, async () => {});
  await jobs.run(channel, job("d"));
  assert.deepEqual(done, ["a", "b", "deletion", "c"].flatMap((name) => [`${name} begins`, `${name} ends`]));
});
