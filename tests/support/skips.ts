/**
 * Reports that tests are skipped because this machine lacks something. Parallel runs hide a test's output, so the
 * reason is also appended to the file that TEST_SKIPS names. `.ci/run` counts each reason as a failure.
 */
export function reportSkip(reason: string): void {
  console.warn(`SKIPPED: ${reason}`);
  const path = Deno.env.get("TEST_SKIPS");
  if (path !== undefined) Deno.writeTextFileSync(path, `SKIPPED: ${reason}\n`, { append: true });
}
