/** With encryption on, no file of a server shows a subject, a key of a bucket or a filter. */
import assert from "node:assert/strict";
import { AckPolicy, jetstreamManager } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import { connect } from "@nats-io/transport-node";
import { startServer } from "../../../mod.ts";
import { adminClientOf } from "../../support/admin_client.ts";
import { scenario } from "../../support/scenario.ts";
import { serverInProcess } from "../../support/server_in_process.ts";

function filesWith(text: string, directory: string): string[] {
  return [...Deno.readDirSync(directory)].flatMap(({ name, isDirectory }) => {
    const path = `${directory}/${name}`;
    if (isDirectory) return filesWith(text, path);
    return new TextDecoder("latin1").decode(Deno.readFileSync(path)).includes(text) ? [path] : [];
  });
}

for (const clustered of [false, true]) {
  scenario(
    `no file shows a subject, and a restart keeps the stream's limits; clustered: ${clustered}`,
    async (fixture) => {
      const cluster = clustered ? { clustered, cluster_bootstrap: true, cluster_trailing_logs: 1 } : {};
      const flags = { jetstream: true, port: 0, store: "file", dir: fixture.folder, max_msgs: 1, ...cluster };
      const withBucket = async (use: (bucket: Awaited<ReturnType<Kvm["create"]>>, url: string) => Promise<void>) => {
        await using server = await startServer({ ...flags, encryption_key: "k" });
        const connection = await connect({ servers: server.url });
        await use(await new Kvm(connection).create("b"), server.url).finally(() => connection.close());
      };
      await withBucket(async (bucket, url) => {
        for (const key of ["telling.1", "telling.2", "telling.3"]) await bucket.put(key, "v");
        const connection = await connect({ servers: url });
        const { streams, consumers } = await jetstreamManager(connection);
        await streams.purge("KV_b", { filter: "$KV.b.telling.2" });
        await consumers.add("KV_b", {
          durable_name: "c",
          filter_subject: "$KV.b.telling.1",
          ack_policy: AckPolicy.All,
        });
        await connection.close();
      });
      assert.deepEqual(filesWith("telling", fixture.folder), []);
      await assert.rejects(startServer(flags), clustered ? /is encrypted/ : /the store holds encrypted streams/);
      await assert.rejects(startServer({ ...flags, encryption_key: "other" }), /key/);
      await withBucket(async (bucket) => {
        assert.deepEqual(await Array.fromAsync(await bucket.keys()), ["telling.1", "telling.3"]);
      });
    },
  );
}

for (const clustered of [false, true]) {
  scenario(`prev_key changes the key, and a backup retires the old one; clustered: ${clustered}`, async (fixture) => {
    const cluster = clustered ? "streaming { cluster { node_id: a, bootstrap: true } }" : "";
    /** Puts a key, and returns all keys. */
    const visit = async (keys: string, key: string, store = "data", ...command: string[]) => {
      const { server } = await serverInProcess(fixture, `jetstream { ${keys} }\n${cluster}`, store);
      if (command.length > 0) assert.equal((await adminClientOf(server.url)(...command)).code, 0);
      const connection = await connect({ servers: server.url });
      const bucket = await new Kvm(connection).create("b");
      await bucket.put(key, "v");
      const held = await Array.fromAsync(await bucket.keys());
      await connection.close();
      await server.stop();
      return held;
    };
    const file = `${fixture.folder}/backup`;
    await visit("key: old", "a");
    await assert.rejects(visit("key: new, prev_key: wrong", "x"), /key is not the one/);
    assert.deepEqual(await visit("key: new, prev_key: old, cipher: chacha", "b"), ["a", "b"]);
    await assert.rejects(visit("key: new", "x"), /stream "KV_b" has messages up to sequence 1 under an earlier/);
    assert.deepEqual(await visit("key: new, prev_key: old", "c", "data", "backup", file), ["a", "b", "c"]);
    assert.deepEqual(await visit("key: new", "d", "restored", "restore", file), ["a", "b", "d"]);
  });
}
