/** Scales randomized tests: few rounds by default, many under `deno task test:long`, and a quarter of those in CI. */
const series = Deno.env.get("TEST_SERIES");

/** Rounds, seeds or runs of a property. */
export function rounds(few: number, many: number): number {
  if (series === "ci") return Math.max(few, Math.ceil(many / 4));
  return series === "long" ? many : few;
}
