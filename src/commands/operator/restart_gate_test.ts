import assert from "node:assert/strict";
import { reasonsToWait } from "./restart_gate.ts";

Deno.test("only what endangers the quorum closes the gate", () => {
  const reasons = (third: object, codes: string[] = [], alarms: string[] = []) => {
    const members = [{}, {}, third].map((more, i) => ({ id: `n${i}`, voter: true, ...more }));
    return reasonsToWait({ members, alarms } as never, codes.map((code) => ({ code })) as never).length;
  };
  assert.equal(reasons({ disk: "low" }, ["max_ack_pending", "nodes_differ"], ['the disk of node "n2" is slow']), 0);
  assert.equal(reasons({ voter: false }), 1);
  assert.equal(reasons({ disk: "full" }), 1);
  assert.equal(reasons({}, ["no_leader", "node_silent", "node_behind", "route_down"]), 4);
  assert.equal(reasons({}, [], ['the state of node "n2" differs', 'node "n2": nothing can be stored']), 2);
});

Deno.test("an alarm's kind decides about the gate, whatever its text says", () => {
  const members = ["a", "b", "c"].map((id) => ({ id, voter: true }));
  const alarm_details = [
    { kind: "store_failed", text: "reworded" },
    { kind: "missed", text: 'the state of node "b" differs' },
    { kind: "of a later release", text: "unknown" },
  ];
  const page = { members, alarms: alarm_details.map(({ text }) => text), alarm_details };
  assert.deepEqual(reasonsToWait(page as never, []), ["reworded"]);
});
