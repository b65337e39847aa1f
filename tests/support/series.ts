/** Scales randomized tests: few rounds by default, many under `deno task test:long` in CI. */
const isLong = Deno.env.get("TEST_SERIES") === "long";

/** Rounds, seeds or runs of a property. */
export function rounds(few: number, many: number): number {
  return isLong ? many : few;
}
