/** The JetStream API of a cluster that has lost its quorum. */
import assert from "node:assert/strict";
import { threeNodes, virtualTest } from "./virtual_jetstream.ts";

const CONFIG = { name: "orders", subjects: ["orders.*"], num_replicas: 3 };
const REQUESTS = [
  ["STREAM.INFO.orders", ""],
  ["STREAM.UPDATE.orders", { ...CONFIG, max_msgs: 5 }],
  ["STREAM.MSG.GET.orders", { seq: 1 }],
] as const;

for (const survivor of ["leader", "follower"]) {
  virtualTest(`without a quorum, a former ${survivor} replies before clients time out`, threeNodes, async (servers) => {
    const { client, harness } = servers;
    await client.createStream(CONFIG);
    const left = survivor === "leader" ? await harness.leader() : harness.followers[0];
    const killed = [...harness.nodes.values()].filter((node) => node !== left);
    for (const node of killed) node.kill();
    // The node has to notice the loss first.
    await harness.pass(2_000);
    for (const [operation, body] of REQUESTS) {
      // This client gives up after five seconds, as the official ones do.
      const { error } = await client.api(operation, body);
      assert.deepEqual([error.err_code, error.description], [10008, "JetStream system temporarily unavailable"]);
    }

    harness.restart(killed[0]!);
    await harness.leader();
    assert.equal((await client.api("STREAM.INFO.orders")).config.max_msgs, -1);
  });
}
