/** Message timestamps when the clock changes. */
import assert from "node:assert/strict";
import { MachineDriver } from "../../../tests/support/machine/machine_driver.ts";
import { isAhead, publishTime } from "./channel_time.ts";

const NOW = BigInt(Date.UTC(2027, 0, 1)) * 1_000_000n;
const SECOND = 1_000_000_000n;
const YEAR = 31_536_000n * SECOND;

Deno.test("a small clock step back is tolerated, and a clock that was far ahead is corrected", () => {
  const after = (ahead: bigint) => ({ lastTimestamp: NOW + ahead });
  assert.equal(publishTime(after(-5n), NOW), NOW);
  assert.equal(publishTime(after(5n), NOW), NOW + 5n);
  assert.deepEqual([59n, 61n, 10n * 31_536_000n].map((ahead) => isAhead(after(ahead * SECOND), NOW)), [
    false,
    true,
    true,
  ]);
  assert.equal(isAhead({ lastTimestamp: 0n }, NOW), false);
});

Deno.test("a clock that shows a time before this program was written corrects nothing", () => {
  for (const year of [1970, 2000, 2024]) {
    const wall = BigInt(Date.UTC(year, 5, 1)) * 1_000_000n;
    assert.equal(isAhead({ lastTimestamp: NOW }, wall), false, `${year}`);
  }
});

Deno.test("after a correction messages have their own times again, which is logged", () => {
  const driver = new MachineDriver();
  driver.connect();
  driver.create();
  const channel = driver.machine.state.channels.get("foo")!;
  channel.lastTimestamp = NOW + 10n * YEAR;
  assert.deepEqual(driver.commit({ kind: "correct time", channel: "foo", time: NOW }), { kind: "done" });
  assert.equal(channel.lastTimestamp, NOW);
  driver.commit({ kind: "correct time", channel: "foo", time: NOW + YEAR });
  assert.equal(channel.lastTimestamp, NOW, "there was nothing to correct");
  assert.deepEqual(driver.logs.filter((line) => line.includes("clock")), [
    'Channel "foo": its newest message is 315360000 s ahead of the clock; later messages get the clock\'s time',
  ]);
  assert.equal(driver.commit({ kind: "correct time", channel: "bar", time: NOW }).kind, "refused");
});
