import assert from "node:assert/strict";
import { MachineDriver } from "../../tests/support/machine/machine_driver.ts";

Deno.test("a snapshot replaces the members' budgets", () => {
  const [driver, other] = [new MachineDriver(), new MachineDriver()];
  for (const [node, capacity] of [["a", 1], ["b", 2], ["a", 2 ** 40], ["b", 0]] as const) {
    driver.commit({ kind: "set budget", node, capacity });
  }
  other.commit({ kind: "set budget", node: "c", capacity: 3 });
  other.machine.restore(driver.machine.snapshot());
  assert.deepEqual([...other.machine.state.budgets], [["a", 2 ** 40]]);
});
