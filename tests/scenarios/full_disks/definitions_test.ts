/** Consumers and stream settings take space too, and must leave enough for a purge. */
import assert from "node:assert/strict";
import { DISK, diskTest, type DiskUser } from "./disk_user.ts";

/** Creates consumers of the stream `S` until one is refused. Returns their number. */
async function addConsumers(user: DiskUser, padding: number): Promise<number> {
  const metadata = { padding: "é".repeat(padding / 2) };
  const add = async (name: string) => {
    const request = { stream_name: "S", config: { durable_name: name, ack_policy: "explicit", metadata } };
    return await user.publish(`$JS.API.CONSUMER.CREATE.S.${name}`, JSON.stringify(request));
  };
  return await user.fill(async (number) => {
    const added = await Promise.all([0, 1, 2, 3].map((i) => add(`c${number}_${i}`)));
    return added.includes(true);
  });
}

for (const sizes of [[DISK], [DISK, DISK, DISK]]) {
  const where = sizes.length === 1 ? "standalone" : "clustered";

  for (const [what, padding] of [["large", 20_000], ["small", 3_000]] as const) {
    diskTest(`${what} consumers leave a full disk the space for a purge, ${where}`, sizes, async (user) => {
      await user.createStream("S");
      await user.fillStream("S");
      await addConsumers(user, padding);
      await user.api("STREAM.PURGE.S", { filter: "S.many" });
      await user.expectResumed("S");
    });
  }

  diskTest(`a disk that consumers have filled recovers when they are deleted, ${where}`, sizes, async (user) => {
    await user.createStream("S");
    await addConsumers(user, 30_000);
    for (const { log } of user.site.nodes) assert.equal(log.count(/Unable to/), 0);
    await user.api("STREAM.DELETE.S");
    await user.soon("creating", () => user.publish("$JS.API.STREAM.CREATE.T", '{"name":"T","subjects":["T.*"]}'));
    await user.expectResumed("T");
  });

  diskTest(`a reader gets a consumer after another program has filled the disk, ${where}`, sizes, async (user) => {
    await user.createStream("S");
    await user.fillStream("S");
    for (const node of user.site.nodes) user.takeRest(node);
    await user.site.sleep(1_000);
    await user.api("CONSUMER.CREATE.S.reader", { stream_name: "S", config: { durable_name: "reader" } });
    await user.api("STREAM.UPDATE.S", { name: "S", subjects: ["S.*"], max_msgs: 2 });
    await user.expectResumed("S");
  });
}
