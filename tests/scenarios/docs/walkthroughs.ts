/** Which sections of the manual are executed together, what they assume, and what must hold afterwards. */
import assert from "node:assert/strict";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import { systemFiles } from "../../../src/system/mod.ts";
import { eventually } from "../../support/deadline.ts";
import { copyGoClusterTo } from "../../support/go_cluster_fixtures.ts";
import { filesOf, goldenStore, writeFiles } from "../../support/nats_server_stores.ts";
import { edgeHostWalkthrough } from "./edge_host.ts";
import { assertCannotManage } from "./permissions.ts";
import { type Reader, type ReaderOptions, requirePrograms } from "./reader.ts";

/** Sections that run in page order, in one directory and with the servers that earlier sections started. */
export interface Walkthrough extends ReaderOptions {
  readonly page: string;
  readonly sections: readonly string[];
  /** Checks the final state. */
  readonly end?: (reader: Reader) => Promise<unknown>;
}

/** Commands that are not run, by prefix, with the reason. */
export const skippedCommands: Readonly<Record<string, string>> = {
  "npx -y deno@2.9.6 task test": "it would run this test again",
  "curl -fsSLO $RELEASE": "tests/install covers it",
  "sh install.sh": "tests/install covers it",
  "deno task release": "scripts/release_test.ts covers it",
  "nats-streaming-server -store sql": "tests/interop/sql_server_test.ts covers it, with its own databases",
  "git -C nats-streaming-deno archive": "tests/install covers it",
  "go install": "it installs a third-party program",
  "deno task bench": "it takes minutes",
  "NATS_SERVER=/path/to/nats-server deno task bench": "it takes minutes",
  "npm install -g": "tests/install covers it",
  "deno install -g": "tests/install covers it",
  "deno run -A $SOURCES": "tests/install covers it",
  "npm install node-nats-streaming": "the import map provides the package",
  "npm install @nats-io/jetstream": "the import map provides the packages",
  "nats-streaming-server jetstream bridge": "it needs nats-server 2.10; tests/interop/migration_test.ts covers it",
  "install -m": "deployment_test.ts checks these files",
  "systemctl enable": "deployment_test.ts checks the unit",
  "launchctl bootstrap": "scripts/launchd_test.ts checks the job",
  "docker build": "tests/install follows the Dockerfile without an engine",
  "docker run": "tests/install follows the Dockerfile without an engine",
  "docker compose": "deployment_test.ts checks the file",
  "kubectl apply": "deployment_test.ts runs a cluster with the manifest's configuration",
};

const THREE_HOSTS = ["host1", "host2", "host3"];

const THREE_NODES = `
  nats-server -p 4222
  nats-streaming-server -store file -dir store-a -clustered -cluster_node_id a -cluster_peers b,c -nats_server nats://localhost:4222
  nats-streaming-server -store file -dir store-b -clustered -cluster_node_id b -cluster_peers a,c -nats_server nats://localhost:4222
  nats-streaming-server -store file -dir store-c -clustered -cluster_node_id c -cluster_peers a,b -nats_server nats://localhost:4222
`;

const repository = decodeURIComponent(new URL("../../..", import.meta.url).pathname);

async function linkRepository(reader: Reader): Promise<void> {
  await Deno.symlink(repository, `${reader.fixture.folder}/nats-streaming-deno`);
}

async function publishThree(reader: Reader): Promise<void> {
  for (const text of ["1", "2", "3"]) await reader.publish(text);
}

/** The three hosts are one JetStream cluster: a key written through one of them is read through another. */
async function assertOneCluster(reader: Reader): Promise<void> {
  await using first = await reader.connect({ host: "host1" });
  await using third = await reader.connect({ host: "host3" });
  const create = () => new Kvm(first).create("config", { replicas: 3 }).catch(() => undefined);
  await (await eventually(create, "a bucket with three replicas")).put("key", "value");
  assert.equal((await (await new Kvm(third).open("config")).get("key"))?.string(), "value");
}

export const walkthroughs: readonly Walkthrough[] = [
  {
    page: "docs/coming-from-nats-server.md",
    sections: ["One server"],
    setUp: async (reader) => writeFiles(systemFiles(), `${reader.fixture.folder}/data`, filesOf(goldenStore("2.14"))),
  },
  { page: "README.md", sections: ["Install, run, test", "Use JetStream and key-value buckets"] },
  {
    page: "README.md",
    sections: ["Run a three-node cluster, or replace a Go one"],
    hosts: THREE_HOSTS,
    end: assertOneCluster,
  },
  { page: "README.md", sections: ["Embed it in a Deno test"], setUp: linkRepository },
  { page: "docs/install.md", sections: ["Try it"] },
  { page: "docs/stan.md", sections: ["Durable subscriptions"] },
  { page: "docs/library.md", sections: ["In a test", "A custom store"], setUp: linkRepository },
  { page: "docs/jetstream.md", sections: ["Enabling JetStream", "Sharing data with STAN clients"] },
  {
    page: "docs/consumers.md",
    sections: [
      "Ordering by key, dead letters and consumer reset",
      "Ordering by key",
      "Dead letters",
      "Sending dead letters back",
      "Resetting a consumer",
    ],
  },
  { page: "docs/jetstream.md", sections: ["Clustering"], hosts: THREE_HOSTS, end: assertOneCluster },
  {
    page: "docs/publishing.md",
    sections: ["Batches and counters", "Atomic batches", "Fast batches", "Counters", "A source with your own consumer"],
  },
  edgeHostWalkthrough(),
  { page: "docs/accounts.md", sections: ["Configuring accounts", "Administration"] },
  { page: "docs/schedules.md", sections: ["A delayed message"] },
  {
    page: "docs/upgrading.md",
    sections: ["Check every mirror and source"],
    setUp: async (reader) => {
      requirePrograms("nats", "jq", "bash");
      await reader.type("nats-streaming-server -js -sd data");
      await using connection = await reader.connect();
      const { streams } = await jetstreamManager(connection);
      await streams.add({ name: "ORDERS", subjects: ["orders.>"] });
      await streams.add({ name: "COPY", mirror: { name: "ORDERS" } });
      await streams.add({ name: "ALL", sources: [{ name: "ORDERS" }] });
      for (const text of ["1", "2", "3"]) await jetstream(connection).publish("orders.new", text);
    },
    end: async (reader) => {
      await using connection = await reader.connect();
      const { streams } = await jetstreamManager(connection);
      for (const name of ["COPY", "ALL2"]) {
        await eventually(async () => (await streams.info(name)).state.messages === 3 || undefined, `all of ${name}`);
      }
    },
  },
  {
    page: "docs/cluster.md",
    sections: ["Three hosts"],
    hosts: THREE_HOSTS,
    end: async (reader) => {
      await reader.publish("hello", { clusterId: "mycluster", host: "host1" });
      await reader.read(["hello"], { clusterId: "mycluster", host: "host3" });
      await assertOneCluster(reader);
    },
  },
  {
    page: "docs/cluster.md",
    sections: [
      "Three nodes with an external NATS server",
      "Adding and removing nodes",
      "Replacing a node",
      "Recovering from quorum loss",
    ],
    begin: {
      "Replacing a node": (reader) => reader.lose("store-c"),
      "Recovering from quorum loss": async (reader) => {
        await reader.publish("kept");
        await reader.spread(1);
        await reader.lose("store-a", "store-c", "store-d");
        await reader.stop(({ store }) => store === "store-b");
      },
    },
    end: (reader) => reader.read(["kept"]),
    unseen: ["no leader: waiting for", "cluster start report:", "read: term 7"],
  },
  {
    page: "docs/cluster.md",
    sections: ["Running a node standalone"],
    setUp: async (reader) => {
      await reader.type(THREE_NODES);
      await reader.publish("kept");
      await reader.spread(1);
      await reader.stop(({ clustered }) => clustered);
    },
    end: (reader) => reader.read(["kept"]),
  },
  {
    page: "docs/cluster.md",
    sections: ["Bootstrapping from one node"],
    setUp: (reader) => reader.type("nats-server -p 4222"),
  },
  {
    page: "docs/monitoring.md",
    sections: ["Monitoring", "Subscription states", "Cluster status"],
    begin: {
      "Cluster status": (reader) =>
        reader.type("nats-streaming-server -store file -dir node -clustered -cluster_bootstrap -m 8222"),
    },
  },
  {
    page: "docs/administration.md",
    sections: ["Connecting", "Messages", "Channels", "Subscriptions", "Clients", "Measuring a server"],
    setUp: (reader) => reader.type("nats-streaming-server -store file -dir data"),
    begin: {
      "Channels": publishThree,
      "Subscriptions": async (reader) => {
        await publishThree(reader);
        const worker = await reader.fixture.client(`nats://localhost:${reader.port(4222)}`, "worker");
        await worker.subscribe("foo", { durable: "bills" });
      },
    },
  },
  {
    page: "docs/migrating-to-nats-server.md",
    sections: ["Plan", "Copy", "Verify", "Move subscribers", "Move publishers"],
    setUp: async (reader) => {
      await reader.type("nats-streaming-server -store file -dir data");
      await publishThree(reader);
    },
    begin: {
      "Move subscribers": async (reader) => {
        const worker = await reader.fixture.client(`nats://localhost:${reader.port(4222)}`, "worker");
        await worker.subscribe("foo", { durable: "bills", start: "first", manualAcks: true });
        await worker.close();
      },
      "Move publishers": (reader) =>
        reader.type(`nats-streaming-server jetstream move foo bills --to nats://localhost:${reader.port(4223)}`),
    },
  },
  {
    page: "docs/backup.md",
    sections: ["Online backup", "Online restore"],
    setUp: async (reader) => {
      await reader.type("nats-streaming-server -store file -dir data");
      await reader.publish("kept");
      await reader.publish("1", {}, "orders.new");
    },
    end: (reader) => reader.read(["kept"], {}, "monday.foo").then(() => reader.read(["kept"], {}, "bar")),
  },
  {
    page: "docs/backup.md",
    sections: ["Backing up a standalone server", "Restoring a standalone server"],
    begin: { "Restoring a standalone server": (reader) => reader.lose("data") },
    before: { "nats-streaming-server -sl quit": (reader) => reader.publish("kept") },
    end: (reader) => reader.read(["kept"]),
  },
  {
    page: "docs/backup.md",
    sections: ["Backing up a cluster", "Restoring a cluster"],
    setUp: async (reader) => {
      await reader.type(THREE_NODES);
      await reader.publish("kept");
      await reader.spread(1);
      await reader.stop(({ store }) => store === "store-a");
    },
    begin: { "Restoring a cluster": (reader) => reader.lose("store-a", "store-b", "store-c") },
    end: (reader) => reader.read(["kept"]),
  },
  {
    page: "docs/moving-from-go.md",
    sections: ["Inspecting the data", "Cluster", "Returning to the Go server"],
    setUp: async (reader) => copyGoClusterTo("default-paths", reader.fixture.folder),
    begin: {
      "Cluster": (reader) => reader.type("nats-server -p 4222"),
      "Returning to the Go server": (reader) => reader.stop(({ clustered }) => clustered),
    },
  },
  {
    page: "docs/moving-from-go.md",
    sections: ["Standalone server"],
    setUp: async (reader) => {
      await reader.type("nats-streaming-server -store file -dir data");
      await reader.stop();
    },
  },
  {
    page: "docs/production.md",
    sections: ["Certificates", "Configuration", "Start", "Clients"],
    hosts: THREE_HOSTS,
    begin: { "Start": async (reader) => reader.copyToHosts("ca.pem", "cert.pem", "key.pem") },
    end: async (reader) => {
      const ca = Deno.readTextFileSync(`${reader.fixture.folder}/ca.pem`);
      const shop = { user: "shop", pass: "the shop's secret" };
      const stan = { ...shop, clusterId: "shop", tls: { ca: [ca] } };
      await reader.publish("hello", { ...stan, host: "host1" });
      for (const host of THREE_HOSTS) await reader.read(["hello"], { ...stan, host });
      await using connection = await reader.connect({ ...shop, host: "host2", tls: { ca } });
      await assertCannotManage(connection);
      using client = Deno.createHttpClient({ caCerts: [ca] });
      const page = await fetch(`https://127.0.0.1:${reader.port(8222, "host2")}/streaming/clusterz`, { client });
      assert.deepEqual((await page.json()).members.map(({ id }: { id: string }) => id), THREE_HOSTS);
    },
  },
  { page: "docs/leaf-nodes.md", sections: ["A hub and a leaf node", "MQTT"] },
  {
    page: "docs/security.md",
    sections: ["TLS"],
    end: async (reader) => {
      const tls = { caFile: `${reader.fixture.folder}/server-cert.pem` };
      await using shop = await reader.connect({ user: "shop", pass: "the shop's secret", tls });
      await assertCannotManage(shop);
    },
  },
  {
    page: "docs/security.md",
    sections: ["External NATS server"],
    end: async (reader) => {
      const shop = { user: "shop", pass: "the shop's secret" };
      await reader.publish("hello", shop);
      await using connection = await reader.connect(shop);
      await assertCannotManage(connection);
    },
  },
  { page: "docs/security.md", sections: ["Encryption at rest"], end: (reader) => reader.publish("hello") },
];
