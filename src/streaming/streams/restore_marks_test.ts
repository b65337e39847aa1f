import assert from "node:assert/strict";
import { MachineDriver } from "../../../tests/support/machine/machine_driver.ts";
import type { MarkRestore } from "../../protocol/operations/load_operations.ts";
import { isLeftByRestore, recoverRestoreMark } from "./restore_marks.ts";

const MARK: MarkRestore = { kind: "mark restore", channel: "foo", step: "begin", job: "j", last: 0, time: 0n };

function begun(): MachineDriver {
  const driver = new MachineDriver();
  driver.create();
  driver.commit(MARK);
  return driver;
}

Deno.test("a snapshot keeps the mark of an unfinished restore", () => {
  const [driver, other] = [begun(), new MachineDriver()];
  driver.commit({ ...MARK, step: "advance", last: 3, time: 7n });
  other.machine.restore(driver.machine.snapshot());
  assert.deepEqual({ ...other.channel().restoreMark }, { job: "j", last: 3, time: 7n });
});

Deno.test("a client's message keeps the channel, even in the place of restored ones that were not stored", () => {
  const driver = begun();
  driver.commit({ ...MARK, step: "advance", last: 3, time: 7n });
  assert.ok(isLeftByRestore(driver.channel()));
  driver.publish(1);
  assert.ok(!isLeftByRestore(driver.channel()));
});

Deno.test("after a crash a mark covers only the stored messages, whatever the clock says", () => {
  const driver = begun();
  const record = JSON.stringify({ job: "j", last: 3, time: String(2n * driver.wall) });
  recoverRestoreMark(driver.channel(), new Map([["restore", record]]));
  driver.publish(1);
  assert.ok(!isLeftByRestore(driver.channel()));
});

Deno.test("a restore marks no channel that a client has created first, and ends only its own", () => {
  const driver = begun();
  driver.publish(1, "bar");
  driver.commit({ ...MARK, channel: "bar" });
  driver.commit({ ...MARK, step: "end", job: "other" });
  assert.deepEqual([driver.channel("bar").restoreMark, driver.channel().restoreMark?.job], [undefined, "j"]);
});
