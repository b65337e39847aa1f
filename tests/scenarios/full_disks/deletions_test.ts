/** Keys and objects are deleted by publishes, which a full disk admits. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { siteTest } from "../../support/mqtt/mqtt_site.ts";
import { DISK, diskTest, DiskUser, PAYLOAD } from "./disk_user.ts";

const DELETE = "KV-Operation: DEL\r\n", ROLLUP = "Nats-Rollup: sub\r\n", PURGE = `KV-Operation: PURGE\r\n${ROLLUP}`;
const BUCKET = { max_msgs_per_subject: 1, allow_rollup_hdrs: true };
const NONE = new Uint8Array(0);

/** Leaves no room even for a deletion's marker. Returns the number of large values. */
async function fill(user: DiskUser): Promise<number> {
  await user.createStream("REST");
  const count = await user.fill((number) => user.publish(`K.${number}`));
  for (const size of [4_000, 200, 1]) await user.fill(() => user.publish("REST.a", Buffer.alloc(size)));
  // A cluster node's next snapshot frees its log.
  await user.site.sleep(6_000);
  await user.fill(() => user.publish("REST.a", "x"));
  return count;
}

for (const sizes of [[DISK], [DISK, DISK, DISK]]) {
  const where = sizes.length === 1 ? "standalone" : "clustered";

  diskTest(`deleting keys frees a full disk, also between refused publishes, ${where}`, sizes, async (user) => {
    await user.createStream("K", BUCKET);
    await user.createStream("H", { ...BUCKET, max_msgs_per_subject: 5 });
    await user.publish("H.a", "x");
    const count = await fill(user);
    assert.equal(await user.publish("K.absent", "", PURGE), false);
    assert.equal(await user.publish("H.a", "", DELETE), true);
    for (const node of user.site.nodes) user.takeRest(node);
    for (let i = 0; i < count; i++) {
      const put = () => i < 3 && user.nats.publishRequest(Buffer.from("REST.a"), NONE, PAYLOAD);
      put();
      const deleted = user.publish(`K.${i}`, i % 3 === 2 ? '{"deleted":true}' : "", [DELETE, PURGE, ROLLUP][i % 3]);
      put();
      assert.equal(await deleted, true, `key ${i}`);
    }
    await user.expectResumed("REST");
  });

  diskTest(`markers that free nothing leave the headroom to those that do, ${where}`, sizes, async (user) => {
    await user.createStream("K", { allow_rollup_hdrs: true });
    const count = await fill(user);
    const large = `${DELETE}Padding: ${"x".repeat(4_000)}\r\n`;
    assert.ok(await user.fill(() => user.publish("K.0", "", large)) < 40);
    for (let i = 0; i < count; i++) assert.equal(await user.publish(`K.${i}`, "", PURGE), true);
    await user.expectResumed("REST");
  });
}

siteTest(
  "a key can be deleted at the storage limit",
  { config: "jetstream { max_file_store: 1000 }" },
  async (site) => {
    const user = new DiskUser(site);
    await user.createStream("K", BUCKET);
    await user.publish("K.a", Buffer.alloc(950));
    assert.equal((await user.request("K.b", "", PURGE)).error.err_code, 10023);
    assert.equal(await user.publish("K.a", "", DELETE), true);
    assert.equal(await user.publish("K.b", Buffer.alloc(500)), true);
  },
);
