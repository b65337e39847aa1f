import assert from "node:assert/strict";
import { ampleMemory } from "../../../tests/support/virtual/ample_memory.ts";
import { MachineDriver } from "../../../tests/support/machine/machine_driver.ts";
import { RecordingLog } from "../../../tests/support/recording_log.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { NotCommitted } from "../../ports/journal.ts";
import { MsgProto } from "../../protocol/messages/client_messages.ts";
import type { Operation } from "../../protocol/operations/operations.ts";
import { type DeadLetterDependencies, DeadLetters } from "./dead_letters.ts";
import { StreamWrites } from "../publish/stream_writes.ts";

/** One message at its delivery limit, and a journal that behaves as `journal` says. */
function exhausted(journal: object) {
  const driver = new MachineDriver();
  driver.connect();
  driver.limitDeliveries({ maxDeliver: 1, deadLetter: "dead" });
  const subscription = driver.sub({ ackWait: 1_000 });
  driver.publish();
  driver.advance(1_500);
  const clock = new VirtualClock();
  const log = new RecordingLog();
  const stored = MsgProto.encode({ sequence: 1, subject: "foo", data: new TextEncoder().encode("x"), timestamp: 1n });
  const parts = {
    ...{ machine: driver.machine, clock, log },
    recorder: { refusalOfChannel: () => undefined },
    reader: {
      read: (_name: string, _from: number, _to: number, _most: number, visit: (...of: unknown[]) => void) =>
        visit(1, stored, 0, stored.length),
    },
    publisher: { writes: new StreamWrites(ampleMemory()), flush() {} },
    outbound: { leaderEpoch: 1, perform() {} },
    journal: { flushReports() {}, ...journal },
  };
  const letters = new DeadLetters(parts as unknown as DeadLetterDependencies);
  return { driver, clock, log, letters, subscription, letter: driver.letters[0]! };
}

Deno.test("nothing is committed while a node lacks dead-letter support, and the reason is reported", async () => {
  const commit = () => assert.fail("committed");
  const { clock, letters, letter, subscription } = exhausted({ outdatedMembers: ["old"], commit });
  letters.add(letter);
  await clock.advance(100);
  assert.match(letters.problem, /message 1 of channel "foo" cannot .* "dead" yet: node "old" is of an earlier release/);
  assert.equal(subscription.pending.size, 1);
  await clock.advance(31_000);
  assert.equal(letters.problem, "");
});

Deno.test("a move in flight is not proposed twice, and is proposed again after a failure", async () => {
  const commits: (readonly Operation[])[] = [];
  const responses: PromiseWithResolvers<never>[] = [];
  const { clock, letters, letter } = exhausted({
    commit(operations: readonly Operation[]) {
      commits.push(operations);
      responses.push(Promise.withResolvers());
      return responses.at(-1)!.promise;
    },
  });
  for (let i = 0; i < 3; i++) {
    letters.add(letter);
    await clock.advance(10);
  }
  assert.deepEqual(commits.map((each) => each.map(({ kind }) => kind)), [["create channel", "publish"]]);
  responses[0]!.reject(new NotCommitted("store", "no room"));
  await clock.advance(10);
  assert.match(letters.problem, /yet: no room$/);
  letters.add(letter);
  await clock.advance(10);
  assert.equal(commits.length, 2);
});
