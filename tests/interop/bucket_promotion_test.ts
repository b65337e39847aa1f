/** A bucket moves from a real nats-server without downtime: this server mirrors it over a leaf connection, and promotes it. */
import assert from "node:assert/strict";
import { type KV, Kvm } from "@nats-io/kv";
import { ApiClient } from "../support/jetstream/backup_samples.ts";
import { eventually } from "../support/deadline.ts";
import { jetStreamServers } from "../support/processes/jetstream_server.ts";
import { startNatsServer } from "../support/processes/nats_server.ts";
import { freePort } from "../support/ports.ts";
import { scenario } from "../support/scenario.ts";

async function historyOf(bucket: KV): Promise<string[]> {
  const entries = await Array.fromAsync(await bucket.history());
  return entries.map((each) =>
    [each.revision, each.key, each.operation, each.string(), each.created.getTime()].join(" ")
  );
}

for (const [release, path] of Object.entries(jetStreamServers)) {
  scenario(`${release}: a mirrored bucket keeps its revisions when it is promoted`, async (fixture) => {
    const leaves = `127.0.0.1:${freePort()}`;
    const store = (name: string) =>
      `server_name: ${name}\njetstream { store_dir: "${fixture.folder}/${name}", domain: ${name} }`;
    const old = await startNatsServer({ path, config: `${store("old")}\nleafnodes { listen: "${leaves}" }` });
    fixture.finally(() => old.stop());
    await Deno.writeTextFile(
      `${fixture.folder}/new.conf`,
      `${store("new")}\nleafnodes { remotes: [{ url: "nats://${leaves}" }] }`,
    );
    const first = await fixture.server(["-c", "new.conf"]);
    const { expected, revision, last } = await ApiClient.use(`127.0.0.1:${old.port}`, async (origin) => {
      const bucket = await new Kvm(origin.connection).create("settings", { history: 3 });
      const revision = await bucket.put("old", "kept");
      for (let i = 0; i < 50; i++) await bucket.put(`key${i % 4}`, `value ${i}`);
      await bucket.delete("key0");
      const { config } = await origin.api("STREAM.INFO.KV_settings");
      await ApiClient.use(first.url, async (client) => {
        const until = (last: number) =>
          eventually(
            async () => (await client.api("STREAM.INFO.KV_settings")).state.last_seq === last || undefined,
            "the mirror",
          );
        const mirror = { name: "KV_settings", external: { api: "$JS.old.API" } };
        await client.create("KV_settings", { ...config, subjects: [], mirror });
        await until(52);
        // Clients go on at the origin until the last moment.
        await bucket.purge("key1");
        await until(await bucket.put("key2", "late"));
        await client.api("STREAM.UPDATE.KV_settings", config);
      });
      return { expected: await historyOf(bucket), revision, last: 54 };
    });
    await old.stop();
    await first.server.kill();
    await ApiClient.use((await fixture.server(["-c", "new.conf"])).url, async ({ connection }) => {
      const bucket = await new Kvm(connection).open("settings");
      assert.deepEqual(await historyOf(bucket), expected);
      await assert.rejects(bucket.update("old", "stale", revision + 1), /wrong last sequence/);
      assert.equal(await bucket.update("old", "changed", revision), last + 1);
    });
  });
}
