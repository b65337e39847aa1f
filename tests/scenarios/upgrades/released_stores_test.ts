/** Stores written by released builds are recovered in full and can be continued. */
import assert from "node:assert/strict";
import { nameOf, releasesWith } from "../../../scripts/releases.ts";
import { eventually } from "../../support/deadline.ts";
import { adminClientOf } from "../../support/admin_client.ts";
import { unpackSample } from "../../support/releases.ts";
import { type Scenario, scenario } from "../../support/scenario.ts";

/**
 * Reads both channels in full, and the unacknowledged messages of the durable `worker` and the group `shared:group`.
 */
async function checkContents(fixture: Scenario, url: string, clusterId: string, orders: number): Promise<void> {
  const upTo = (last: number) => Array.from({ length: last }, (_, i) => i + 1);
  const reader = await fixture.client(url, "reader", { clusterId });
  for (const [channel, word, last] of [["shop.orders", "order", orders], ["shop-log", "line", 20]] as const) {
    const messages = await (await reader.subscribe(channel, { start: "first" })).takeDistinct(last);
    assert.deepEqual(
      messages.map(({ sequence, text }) => [sequence, text]),
      upTo(last).map((n) => [n, `${word} ${n}`]),
    );
  }
  const owner = await fixture.client(url, "shop-app", { clusterId });
  const kinds = [
    { options: { durable: "worker" }, isAcked: (n: number) => n <= 50 && n !== 7 },
    { options: { durable: "shared", queue: "group" }, isAcked: (n: number) => n <= 20 && n % 2 === 0 },
  ];
  for (const { options, isAcked } of kinds) {
    const left = upTo(orders).filter((n) => !isAcked(n));
    const messages = await (await owner.subscribe("shop.orders", options)).takeDistinct(left.length);
    assert.deepEqual(messages.map(({ sequence }) => sequence).sort((a, b) => a - b), left);
  }
  assert.equal((await (await reader.subscribe("shop.orders", { start: "last" })).take(1))[0]!.sequence, orders);
}

for (const release of releasesWith("channels")) {
  scenario(`a store of ${nameOf(release)} is taken over by a standalone server`, async (fixture) => {
    unpackSample(release, fixture.folder, "one");
    const { url } = await fixture.server(["-cid", "shop-one", "-store", "file", "-dir", "one"]);
    await checkContents(fixture, url, "shop-one", 120);
  });

  scenario(`a cluster of ${nameOf(release)} is taken over by three nodes`, async (fixture) => {
    unpackSample(release, fixture.folder, "a", "b", "c");
    const { url } = await fixture.server(["-cid", "carrier"]);
    const nodes = Object.entries({ a: "b,c", b: "a,c", c: "a,b" }).map(([id, peers]) => {
      const log = release.sample.includes("log folders") ? ["-cluster_log_path", `${id}/log`] : [];
      const node = ["-clustered", "-cluster_node_id", id, "-cluster_peers", peers, ...log];
      return fixture.launch([
        "-cid",
        "shop-three",
        "-store",
        "file",
        ...node,
        "-dir",
        `${id}/store`,
        "-nats_server",
        url,
      ]);
    });
    const isReady = () => nodes.some(({ lines }) => lines.some((line) => line.includes("Streaming Server is ready")));
    await eventually(() => isReady() || undefined, "a leader");
    await checkContents(fixture, url, "shop-three", 300);
  });

  if (!release.sample.includes("backup")) continue;
  scenario(`a backup of ${nameOf(release)} is restored`, async (fixture) => {
    unpackSample(release, fixture.folder, "one.backup");
    const { url } = await fixture.server(["-cid", "shop-one", "-store", "file", "-dir", "new"]);
    await adminClientOf(url)("restore", `${fixture.folder}/one.backup`, "-cid", "shop-one", "--yes");
    await checkContents(fixture, url, "shop-one", 120);
  });
}
