import assert from "node:assert/strict";
import { SeededRandom } from "../../../../tests/support/seeded_random.ts";
import { rounds } from "../../../../tests/support/series.ts";
import { firstDueTime, nextDueTime, parseSchedulePattern } from "./schedule_pattern.ts";
import { findTimeZone, formatInZone, UTC } from "./time_zones.ts";

/** Returns the first due times of a schedule that fires on time, as `Nats-Schedule-Next` shows them. */
function dueTimes(text: string, published: string, count: number, zone?: string): string[] {
  const pattern = parseSchedulePattern(text, zone)!;
  const times: string[] = [];
  let due = firstDueTime(pattern, Date.parse(published));
  for (; due !== undefined && times.length < count; due = nextDueTime(pattern, due, due)) {
    times.push(formatInZone(due, zone === undefined ? UTC : findTimeZone(zone)!));
  }
  return times;
}

const THURSDAY = "2026-01-01T10:00:00.700Z";

Deno.test("schedule patterns are due at the times at which nats-server fires them", () => {
  const cases: [pattern: string, ...times: string[]][] = [
    ["@every 90s", "2026-01-01T10:01:31Z", "2026-01-01T10:03:01Z"],
    ["@every 1h0.5m", "2026-01-01T11:00:31Z"],
    ["@every 1500ms", "2026-01-01T10:00:02.5Z", "2026-01-01T10:00:04.5Z"],
    ["@hourly", "2026-01-01T11:00:00Z", "2026-01-01T12:00:00Z"],
    ["@weekly", "2026-01-04T00:00:00Z"],
    ["@yearly", "2027-01-01T00:00:00Z"],
    ["* * * * * *", "2026-01-01T10:00:01Z", "2026-01-01T10:00:02Z"],
    ["5/20 0 10 ? * *", "2026-01-01T10:00:05Z", "2026-01-01T10:00:25Z", "2026-01-01T10:00:45Z", "2026-01-02T10:00:05Z"],
    ["0 30 4 3,15 * FRI", "2026-01-02T04:30:00Z", "2026-01-03T04:30:00Z", "2026-01-09T04:30:00Z"],
    ["0 0 0 */1 * mon", "2026-01-05T00:00:00Z"],
    ["0 0 0 */2 * mon", "2026-01-03T00:00:00Z", "2026-01-05T00:00:00Z", "2026-01-07T00:00:00Z"],
    [
      "0  0 0 29 Jan-feb/1 *",
      "2026-01-29T00:00:00Z",
      "2027-01-29T00:00:00Z",
      "2028-01-29T00:00:00Z",
      "2028-02-29T00:00:00Z",
    ],
  ];
  for (const [pattern, ...times] of cases) assert.deepEqual(dueTimes(pattern, THURSDAY, times.length), times, pattern);
  assert.deepEqual(dueTimes("0 0 0 30 2 *", THURSDAY, 1), []);
});

Deno.test("@at is due once: never early, and not before its publish", () => {
  assert.deepEqual(dueTimes("@at 2026-01-01T13:00:00.0001+02:00", THURSDAY, 2), ["2026-01-01T11:00:00.001Z"]);
  assert.deepEqual(dueTimes("@at 1969-01-01T00:00:00Z", THURSDAY, 2), ["2026-01-01T10:00:00.7Z"]);
});

Deno.test("a local time that daylight saving skips is not due, and one that it repeats is due twice", () => {
  const berlin = (from: string, count: number) => dueTimes("0 30 2 * * *", from, count, "Europe/Berlin");
  assert.deepEqual(berlin("2026-03-28T00:00:00Z", 2), ["2026-03-28T02:30:00+01:00", "2026-03-30T02:30:00+02:00"]);
  assert.deepEqual(berlin("2026-10-24T12:00:00Z", 3), [
    "2026-10-25T02:30:00+02:00",
    "2026-10-25T02:30:00+01:00",
    "2026-10-26T02:30:00+01:00",
  ]);
  assert.deepEqual(dueTimes("0 0 9 1 7 *", THURSDAY, 1, "America/St_Johns"), ["2026-07-01T09:00:00-02:30"]);
});

Deno.test("a cron pattern is due at the first instant whose local time matches", () => {
  const random = new SeededRandom(1);
  const QUARTER = 900_000;
  // These zones change their offset at midnight, by half an hour, and by a whole day.
  const changes = [["America/Santiago", "2026-09-06"], ["America/Havana", "2026-11-01"], [
    "Australia/Lord_Howe",
    "2026-04-05",
  ], ["Pacific/Apia", "2011-12-30"]];
  for (let round = 0; round < rounds(40, 1_000); round++) {
    const [name, day] = random.pick(changes);
    const zone = findTimeZone(name!)!;
    const [minute, hour] = [15 * random.below(4), random.pick([0, 1, 2, 23])];
    const after = Date.parse(day!) + random.between(-150, 100) * QUARTER;
    let expected = after + QUARTER;
    while ((expected + zone(expected)) % 86_400_000 !== (hour * 60 + minute) * 60_000) expected += QUARTER;
    assert.equal(firstDueTime(parseSchedulePattern(`0 ${minute} ${hour} * * *`, name)!, after), expected);
  }
});

Deno.test("a late schedule skips the occurrences that it has missed", () => {
  const next = (text: string, now: number) => nextDueTime(parseSchedulePattern(text, undefined)!, 60_000, now);
  assert.deepEqual([next("@every 1m", 119_999), next("@every 1m", 120_000)], [120_000, 180_000]);
  assert.deepEqual([next("@every 1m", 610_400), next("0 * * * * *", 610_400)], [670_000, 660_000]);
});

Deno.test("invalid schedule patterns and time zones are refused", () => {
  const patterns = [
    ...["", "@at", "@at 2026-02-30T00:00:00Z", "@at 2026-01-01", "@reboot", "@every 999ms", "@every -1s", "@every 5"],
    ...["@every 1d", "@every s", "@every 1.2.3s", "@every 1s ", "@every 3000000h", "* * * * *", "* * * * * * *"],
    ...["60 * * * * *", "* * * 0 * *", "* * * * * 7", "2-1 * * * * *", "*/0 * * * * *", "1-2-3 * * * * *"],
    ...[", * * * * *", "* * * L * *", "* * * * * mon#2", "jan * * * * *", "0x1 * * * * *"],
  ];
  for (const text of patterns) assert.equal(parseSchedulePattern(text, undefined), undefined, text);
  for (const text of ["@every 1s", "@at 2026-01-01T00:00:00Z"]) {
    assert.equal(parseSchedulePattern(text, "UTC"), undefined);
  }
  for (const name of ["", "+02:00", "Mars/Olympus", "BST", "europe/berlin"]) {
    assert.equal(findTimeZone(name), undefined);
  }
  for (const name of ["UTC", "Local", "CET", "Etc/GMT+3", "Asia/Kolkata"]) assert.ok(findTimeZone(name), name);
});
