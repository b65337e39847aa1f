/**
 * Clusters that were taken over from the Go server and converted back: the Go server starts on them with all its data.
 */
import assert from "node:assert/strict";
import { eventually } from "../support/deadline.ts";
import { copyGoClusterTo, readGoCluster } from "../support/store/go_cluster_fixtures.ts";
import { startNatsServer } from "../support/processes/nats_server.ts";
import { freePort } from "../support/ports.ts";
import { findGoStreamingServer } from "../support/processes/programs.ts";
import { scenario } from "../support/scenario.ts";
import { serverCommand } from "../support/processes/server_process.ts";

const reference = findGoStreamingServer();

interface Page {
  readonly channels?: readonly {
    readonly name: string;
    readonly first_seq: number;
    readonly last_seq: number;
    readonly subscriptions?: readonly {
      readonly inbox: string;
      readonly ack_inbox: string;
      readonly is_offline: boolean;
      readonly last_sent: number;
      readonly pending_count: number;
    }[];
  }[];
}

for (const name of ["default-paths", "single", "churn", "expired", "joined", "limits", "old-0.16.2", "snapshots"]) {
  scenario(`${name}: the Go server continues from the converted directories`, async (harness) => {
    copyGoClusterTo(name, harness.folder);
    const fixture = readGoCluster(name);
    const nats = await startNatsServer();
    harness.finally(() => nats.stop());
    const url = `nats://127.0.0.1:${nats.port}`;
    const nodes = Object.entries(fixture.server_flags).map(([id, flags]) => {
      const cwd = name === "default-paths" ? harness.folder : `${harness.folder}/${id}`;
      return { args: [...flags.split(" "), "-nats_server", url], cwd, port: freePort() };
    });
    const start = async (command: readonly string[]) => {
      const started = nodes.map(({ args, cwd, port }) => harness.launch([...args, "-m", `${port}`], { command, cwd }));
      return { started, leader: await Promise.any(started.map((node, i) => node.leads().then(() => nodes[i]!.port))) };
    };

    const { started } = await start(serverCommand());
    await Promise.all(started.map((node) => node.line(/was set aside in .*go-server/)));
    for (const node of started) await node.terminate();
    for (const { args, cwd } of nodes) {
      const [program, ...first] = serverCommand();
      const { code, stderr } = await new Deno.Command(program!, { args: [...first, "export-go", ...args], cwd })
        .output();
      assert.equal(code, 0, new TextDecoder().decode(stderr));
    }

    const { leader } = await start([reference!]);
    const ask = async () => {
      const response = await fetch(`http://127.0.0.1:${leader}/streaming/channelsz?subs=1`);
      const { channels = [] } = await response.json() as Page;
      return channels.length === Object.keys(fixture.recovered.channels).length ? channels : undefined;
    };
    for (const channel of await eventually(ask, "all channels")) {
      const expected = fixture.recovered.channels[channel.name]!;
      assert.deepEqual([channel.first_seq, channel.last_seq], [expected.first, expected.last], channel.name);
      for (const each of (expected.subscriptions ?? []).filter(({ offline }) => offline)) {
        const found = channel.subscriptions?.find(({ ack_inbox }) => ack_inbox === each.ack_inbox);
        assert.deepEqual([found?.is_offline, found?.pending_count], [true, each.pending.length], each.ack_inbox);
      }
      const inboxes = (list: readonly { readonly ack_inbox: string }[] = []) => list.map((one) => one.ack_inbox).sort();
      assert.deepEqual(inboxes(channel.subscriptions), inboxes(expected.subscriptions), channel.name);
    }
  }, { ignore: reference === undefined });
}

scenario("a cluster created by this server is converted for the Go server", async (harness) => {
  const nats = await startNatsServer();
  harness.finally(() => nats.stop());
  const url = `nats://127.0.0.1:${nats.port}`;
  const names = ["a", "b", "c"];
  const optionsOf = (name: string) => {
    const peers = names.filter((other) => other !== name).join(",");
    return `-store file -dir store-${name} -clustered -cluster_node_id ${name} -cluster_peers ${peers} -nats_server ${url}`
      .split(" ");
  };
  const start = async (command: readonly string[]) => {
    const started = names.map((name) => harness.launch(optionsOf(name), { command }));
    await Promise.any(started.map((node) => node.leads()));
    return started;
  };
  const nodes = await start(serverCommand());
  const client = await harness.client(url, "writer");
  await client.publishMany("foo", 20);
  const durable = await client.subscribe("foo", { durable: "mine", start: "first", manualAcks: true });
  for (const message of await durable.take(20)) if (message.sequence <= 15) message.ack();
  await durable.close();
  await client.close();
  for (const node of nodes) await node.terminate();
  for (const name of names) {
    const [program, ...first] = serverCommand();
    const args = [...first, "export-go", ...optionsOf(name)];
    const { code, stdout, stderr } = await new Deno.Command(program!, { args, cwd: harness.folder }).output();
    const text = new TextDecoder().decode(stdout) + new TextDecoder().decode(stderr);
    assert.deepEqual([code, text.includes(`test-cluster/${name}/test-cluster is a Go server's now`)], [0, true], text);
    const folders = [...Deno.readDirSync(`${harness.folder}/store-${name}`)].filter((entry) => entry.isDirectory);
    assert.deepEqual(folders.map((entry) => entry.name), ["foo"]);
  }
  await start([reference!]);
  const again = await harness.client(url, "writer");
  await again.publish("foo", "21");
  const resumed = await again.subscribe("foo", { durable: "mine", start: "first", manualAcks: true });
  assert.deepEqual((await resumed.take(6)).map(({ sequence }) => sequence), [16, 17, 18, 19, 20, 21]);
}, { ignore: reference === undefined });

scenario("an aborted takeover leaves the Go server's data intact", async (harness) => {
  copyGoClusterTo("default-paths", harness.folder);
  const fixture = readGoCluster("default-paths");
  const nats = await startNatsServer();
  harness.finally(() => nats.stop());
  const optionsOf = (
    id: string,
  ) => [...fixture.server_flags[id]!.split(" "), "-nats_server", `nats://127.0.0.1:${nats.port}`];
  // One at a time, so that there is never a quorum.
  for (const id of ["a", "b", "c"]) {
    const node = harness.launch(optionsOf(id));
    await node.line(/taken over once a majority of these nodes is there: waiting for/);
    await node.terminate();
  }
  const port = freePort();
  const nodes = ["a", "b", "c"].map((id) => {
    const monitoring = id === "a" ? ["-m", `${port}`] : [];
    return harness.launch([...optionsOf(id), ...monitoring], { command: [reference!] });
  });
  await Promise.any(nodes.map((node) => node.leads()));
  const ask = async () => {
    const { channels = [] } = await (await fetch(`http://127.0.0.1:${port}/streaming/channelsz?subs=1`)).json() as Page;
    return channels.length === 3 ? channels : undefined;
  };
  for (const { name, last_seq } of await eventually(ask, "all channels")) {
    assert.equal(last_seq, fixture.recovered.channels[name]!.last);
  }
}, { ignore: reference === undefined });
