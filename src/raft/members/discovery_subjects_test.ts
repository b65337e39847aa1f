import assert from "node:assert/strict";
import { MemoryNet } from "../../../tests/support/virtual/memory_bus.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { Discovery, Presence } from "./discovery.ts";

Deno.test("a survey and its replies use only Raft subjects, which clients can be kept off", async () => {
  const clock = new VirtualClock();
  const net = new MemoryNet(clock);
  const [a] = ["a", "b"].map((nodeId) =>
    new Discovery(net.connect(nodeId), clock, "test", () => Presence.complete({ nodeId, boot: nodeId }), () => {})
  );
  const subjects: string[] = [];
  net.connect("client").subscribe(">", ({ buffer, subjectStart, subjectEnd }) => {
    subjects.push(new TextDecoder().decode(buffer.subarray(subjectStart, subjectEnd)));
  });
  const responses = a!.responds("b");
  await clock.advance(10);
  assert.equal(await responses, true);
  assert.deepEqual(subjects.map((subject) => subject.startsWith("_STAN.raft.test.")), [true, true]);
});
