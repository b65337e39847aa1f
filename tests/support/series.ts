/** Scales randomized tests: few rounds by default, and many under `deno task test:long`. */
const isLong = Deno.env.get("TEST_SERIES") === "long";

/** Rounds, seeds or runs of a property. */
export function rounds(few: number, many: number): number {
  return isLong ? many : few;
}
