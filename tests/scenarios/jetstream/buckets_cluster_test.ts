/** A bucket on three nodes, which are killed one after another. */
import assert from "node:assert/strict";
import { type KV, Kvm } from "@nats-io/kv";
import { JetStreamHosts } from "../../support/processes/jetstream_hosts.ts";
import { scenario } from "../../support/scenario.ts";
import { isOwnServer } from "../../support/processes/server_process.ts";

/** The reply is lost if the client's own node was killed. A read then shows whether the value was written. */
async function raise(bucket: KV, value: string, revision: number): Promise<number> {
  while (true) {
    try {
      return await bucket.update("sum", value, revision);
    } catch {
      const entry = await bucket.get("sum").catch(() => null);
      if (entry?.string() === value) return entry.revision;
    }
  }
}

/** Retries until it succeeds, because a reply is lost when the client's own node dies. */
async function insist(act: () => Promise<unknown>): Promise<void> {
  while (!await act().then(() => true, () => false));
}

scenario("a bucket has the same keys and revisions whichever node leads", async (fixture) => {
  const hosts = new JetStreamHosts(fixture);
  const { js } = await hosts.connect(fixture);
  const bucket = await new Kvm(js).create("counts", { history: 3, replicas: 3 });
  let revision = await bucket.put("sum", "0");
  const total = 300;
  for (let i = 1; i <= total; i++) {
    if (i % 100 === 50) {
      const leader = await hosts.leader();
      await leader.process.kill();
      leader.restart();
    }
    if (i % 10 === 0) await insist(() => bucket.put(`key.${i}`, String(i)));
    if (i % 30 === 0) await insist(() => bucket.purge(`key.${i - 10}`));
    revision = await raise(bucket, String(i), revision);
  }
  const history = await Array.fromAsync(await bucket.history({ key: "sum" }));
  assert.deepEqual(history.map((entry) => entry.string()), ["298", "299", "300"]);
  const keys = await Array.fromAsync(await bucket.keys("key.*"));
  assert.equal(keys.length, total / 10 - total / 30);
}, { ignore: !isOwnServer });
