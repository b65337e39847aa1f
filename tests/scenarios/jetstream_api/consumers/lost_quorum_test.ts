/** A pull that waits while the cluster has no quorum is served or ended as soon as it has one again. */
import assert from "node:assert/strict";
import { siteTest } from "../../../support/mqtt/mqtt_site.ts";

siteTest(
  "a waiting pull outlasts the loss of the quorum, whichever node leads afterwards",
  { nodes: 3 },
  async (site) => {
    const [worker, publisher] = [await site.followers[0]!.nats(), await site.followers[1]!.nats()];
    await worker.api("STREAM.CREATE.JOBS", { name: "JOBS", subjects: ["jobs"] });
    await worker.api("CONSUMER.CREATE.JOBS.w", {
      stream_name: "JOBS",
      config: { durable_name: "w", ack_policy: "none" },
    });
    await worker.subscribe("inbox");
    const pull = () => worker.publish("$JS.API.CONSUMER.MSG.NEXT.JOBS.w", '{"batch":10}', { reply: "inbox" });
    const loseQuorum = async () => {
      for (const node of site.nodes) site.isolate(node);
      await site.until(() => site.leader === undefined);
      site.cut.clear();
      await site.until(() => site.leader !== undefined);
      await site.sleep(3_000);
    };
    await pull();
    await site.sleep(100);
    // One of three nodes leads twice, and has no buffered copy of the pull the second time.
    for (let i = 0; i < 4; i++) await loseQuorum();
    await publisher.publish("jobs", "first");
    assert.equal((await worker.next()).subject, "jobs");
    await site.sleep(2_000);
    // The rest of a batch is unknown, so the client is told to pull again.
    await loseQuorum();
    assert.match((await worker.next()).headers, /^NATS\/1.0 408/);
  },
);
