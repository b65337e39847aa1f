/** Deleting many idle channels: in small groups, one after the other. */
import assert from "node:assert/strict";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { NotCommitted } from "../../ports/journal.ts";
import { silentLog } from "../../ports/log.ts";
import type { DeleteChannel } from "../../protocol/operations/operations.ts";
import { IdleChannels } from "./idle_channels.ts";

/** Commits end when the test says so. */
function harness() {
  const clock = new VirtualClock();
  const commits: { readonly names: string[]; readonly end: (error?: Error) => void }[] = [];
  const failed: string[] = [];
  const idle = new IdleChannels({
    clock,
    log: silentLog,
    publisher: { flushChannel() {} },
    outbound: { perform() {} },
    machine: { deletionFailed: (name: string) => failed.push(name), takeEffects: () => [] },
    journal: {
      commit: (operations: DeleteChannel[]) =>
        new Promise<void>((resolve, reject) => {
          const names = operations.map(({ channel }) => channel);
          commits.push({ names, end: (error) => error === undefined ? resolve() : reject(error) });
        }),
    },
  } as never);
  const remove = (channel: string) => idle.delete({ kind: "delete channel", channel, incarnation: 1, last: 0 });
  return { clock, commits, failed, remove };
}

Deno.test("a hundred idle channels go in groups, and the next one begins when the last one is gone", async () => {
  const { clock, commits, failed, remove } = harness();
  const names = Array.from({ length: 100 }, (_, i) => `c${i}`);
  names.forEach(remove);
  await clock.advance(1);
  assert.equal(commits.length, 1);
  for (let i = 0; i < commits.length; i++) {
    assert.ok(commits[i]!.names.length <= 32);
    commits[i]!.end();
    await clock.advance(1);
  }
  assert.deepEqual(commits.flatMap((commit) => commit.names), names);
  assert.deepEqual(failed, []);
});

Deno.test("failed deletions are reported to the machine, and the others continue", async () => {
  const { clock, commits, failed, remove } = harness();
  remove("a");
  await clock.advance(1);
  remove("b");
  commits[0]!.end(new NotCommitted("not-leader", "no"));
  await clock.advance(1);
  commits[1]!.end();
  await clock.advance(1);
  assert.deepEqual([failed, commits.map(({ names }) => names)], [["a"], [["a"], ["b"]]]);
  remove("c");
  await clock.advance(1);
  assert.deepEqual(commits[2]!.names, ["c"]);
});
