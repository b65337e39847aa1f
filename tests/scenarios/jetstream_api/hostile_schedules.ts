/** Generates the headers of message schedules and their cancellations, some with bad values. */
import type { SeededRandom } from "../../support/seeded_random.ts";

const PATTERNS = [
  ...["@at 0001-01-01T00:00:00Z", "@at 2001-01-01T00:00:00.123456789+23:59", "@at 9999-12-31T23:59:59-23:59"],
  ...["@every 1s", "@every 1.0005s", "@every 2562047h", "* * * * * *", "*/2 * * ? * sun-sat", "0 0 0 29 2 *"],
];
const BAD_VALUES = [
  ...["", "@at ", "@at 2001-13-01T00:00:00Z", "@every 0s", `@every ${"9".repeat(400)}h`, "0 0 0 31 2 *", "\u00a0"],
  ...[`${"1,".repeat(20_000)} * * * * *`, `*/${"9".repeat(400)} * * * * *`, "Etc/Unknown", "__proto__", "purge", ">"],
];

/** `subject` is the subject of the message: `<stream>.1` or `<stream>.2`. */
export function scheduleHeaders(random: SeededRandom, subject: string): string[] {
  const other = subject.replace(/\d$/, (digit) => digit === "1" ? "2" : "1");
  const pattern = random.pick(PATTERNS);
  const optional = [
    ["-Time-Zone", random.pick(["Local", "Pacific/Apia"])],
    ["-Source", subject.replace(/\d$/, "3")],
    ["-TTL", random.pick(["1s", "NEVER"])],
    ["-Rollup", "sub"],
  ];
  const headers = random.chance(0.2)
    ? [["r", other], ["-Next", "purge"]]
    : [["", pattern], ["-Target", other], ...optional.filter(() => random.chance(0.15))];
  return headers.map(([name, value]) =>
    `Nats-Schedule${name}: ${random.chance(0.1) ? random.pick(BAD_VALUES) : value}`
  );
}
