import assert from "node:assert/strict";
import { parseCommandLine } from "./with_files.ts";
import { effectiveOptions } from "./effective_options.ts";

function clusterOf(text: string) {
  const parsed = parseCommandLine(["-c", "x.conf"], { read: () => text, env: () => undefined });
  assert.equal(parsed.kind, "run");
  const options = (parsed as Extract<typeof parsed, { kind: "run" }>).options;
  const { clustered, nodeId, leastNodes } = effectiveOptions(options, () => undefined).streaming.cluster;
  return { clustered, nodeId, leastNodes };
}

const ALONE = { clustered: false, nodeId: "", leastNodes: 0 };
const PARTS = {
  name: "server_name: n1",
  jetstream: "jetstream { store_dir: data }",
  cluster: 'cluster { name: c, listen: "127.0.0.1:6222", routes: ["nats://b:6222", "nats://c:6222", "nats://d:6222"] }',
};

Deno.test("exactly the options that form a JetStream cluster in nats-server form one here", () => {
  const text = (parts: Partial<typeof PARTS>) => Object.values({ ...PARTS, ...parts }).join("\n");
  assert.deepEqual(clusterOf(text({})), { clustered: true, nodeId: "n1", leastNodes: 3 });
  const withOne = 'cluster { name: c, listen: "127.0.0.1:6222", routes: ["nats://b:6222"] }';
  assert.deepEqual(clusterOf(text({ cluster: withOne })), { clustered: true, nodeId: "n1", leastNodes: 2 });
  const less = [
    { name: "" },
    { jetstream: "" },
    { cluster: "" },
    { cluster: withOne.replace("name: c, ", "") },
    { cluster: 'cluster { name: c, listen: "127.0.0.1:6222" }' },
  ];
  for (const parts of less) assert.deepEqual(clusterOf(text(parts)), ALONE, JSON.stringify(parts));
  for (const own of ["ft_group: f, store: file, dir: d", "store: file, dir: d", "id: shop"]) {
    assert.deepEqual(clusterOf(`${text({})}\nstreaming { ${own} }`), ALONE, own);
  }
  const told = clusterOf(`${text({})}\nstreaming { cluster { node_id: a, peers: [b] } }`);
  assert.deepEqual(told, { clustered: true, nodeId: "a", leastNodes: 0 });
});

Deno.test("a cluster node without a directory gets one of its own in the temporary directory", () => {
  const streamingOf = (args: string, env: Record<string, string> = {}) => {
    const parsed = parseCommandLine(args.split(" "), { read: () => "", env: (name) => env[name] });
    assert.ok(parsed.kind === "run");
    const { store, dir, isDirTemporary = false, cluster } = parsed.options.streaming;
    return [store, dir, isDirTemporary, cluster.clustered];
  };
  const node = "-js -cluster_name C -cluster nats://0.0.0.0:6222 -routes nats://b:6222";
  assert.deepEqual(streamingOf(`${node} -n n1`), ["FILE", "/tmp/nats/streaming/C/n1", true, true]);
  assert.equal(streamingOf(`${node} -n ../x`, { TMPDIR: "/t/" })[1], "/t/nats/streaming/C/%2e%%2e%%2f%x");
  assert.deepEqual(streamingOf(`${node} -n n1 -dir own`), ["FILE", "own", false, true]);
  assert.deepEqual(streamingOf(`${node} -n n1 -store memory`), ["MEMORY", "", false, false]);
  assert.deepEqual(streamingOf("-js"), ["MEMORY", "", false, false]);
});
