/** The `bench` command against a running server. */
import assert from "node:assert/strict";
import { percentiles, type Phase } from "../../../src/commands/operator/bench.ts";
import { order } from "../../support/admin_client.ts";
import { scenario } from "../../support/scenario.ts";
import { serverInProcess } from "../../support/server_in_process.ts";

Deno.test("percentiles are by nearest rank", () => {
  const descending = Array.from({ length: 1_000 }, (_, i) => 1_000 - i);
  assert.deepEqual(percentiles(descending), { p50: 500, p99: 990, p999: 999 });
  assert.deepEqual(percentiles([7]), { p50: 7, p99: 7, p999: 7 });
});

scenario("bench measures both protocols and leaves nothing behind, also after a failure", async (fixture) => {
  const { server: { url } } = await serverInProcess(fixture, "max_payload: 64KB");
  for (const [protocol, ...flags] of [["JetStream"], ["STAN", "--stan"]]) {
    const bench = (...more: string[]) => order(["bench", "-ns", url, "--json", "--duration", "1h", ...flags, ...more]);
    const { code, output, errors } = await bench("--messages", "20", "--in-flight", "8");
    assert.equal(code, 0, errors);
    const result = JSON.parse(output) as { protocol: string; phases: Phase[] };
    assert.equal(result.protocol, protocol);
    assert.deepEqual(
      result.phases.map(({ name, in_flight, messages }) => `${name} ${in_flight} ${messages}`),
      ["publish 1 20", "publish 8 20", "consume 8 40", "end to end 1 20"],
    );
    const failed = await bench("--size", "100000");
    assert.match(failed.errors, /exceeds max_payload|too large/);
    assert.equal(failed.code, 1);
    assert.equal((await order(["channel", "ls", "-ns", url])).output, "there are no channels\n");
  }
});
