/** Which sections of the manual are executed together, what they assume, and what must hold afterwards. */
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import { connect } from "@nats-io/transport-node";
import { systemFiles } from "../../../src/system/mod.ts";
import { eventually } from "../../support/deadline.ts";
import { copyGoClusterTo } from "../../support/store/go_cluster_fixtures.ts";
import { filesOf, goldenStore, writeFiles } from "../../support/jetstream/nats_server_stores.ts";
import type { Scenario } from "../../support/scenario.ts";
import { edgeHostWalkthrough } from "./edge_host.ts";
import { leafHostWalkthrough } from "./leaf_host.ts";
import { blocksOf } from "./page.ts";
import { assertCannotManage, assertShopWorks } from "./permissions.ts";
import { Reader, type ReaderOptions, requirePrograms } from "./reader.ts";

/** Sections that run in page order, in one directory and with the servers that earlier sections started. */
export interface Walkthrough extends ReaderOptions {
  readonly page: string;
  /** The example has a problem on purpose. */
  readonly hasProblem?: boolean;
  readonly sections: readonly string[];
  /** Checks the final state. */
  readonly end?: (reader: Reader) => Promise<unknown>;
}

/** Commands that are not run, by prefix, with the reason. */
export const skippedCommands: Readonly<Record<string, string>> = {
  "npx -y deno@2.9.6 task start": "tests/install covers it",
  "npx -y deno@2.9.6 task test": "it would run this test again",
  "curl -fsSLO $RELEASE": "tests/install covers it",
  "sh install.sh": "tests/install covers it",
  "deno task release": "scripts/release_test.ts covers it",
  "nats-streaming-server -store sql": "tests/interop/sql/sql_server_test.ts covers it, with its own databases",
  "git -C nats-streaming-deno archive": "tests/install covers it",
  "nats-streaming-server session": "mqtt/administration_test.ts covers it, with connected devices",
  "nats-streaming-server retained": "mqtt/administration_test.ts covers it, with connected devices",
  "go install": "it installs a third-party program",
  "deno task bench": "it takes minutes",
  "NATS_SERVER=/path/to/nats-server deno task bench": "it takes minutes",
  "npm install -g": "tests/install covers it",
  "deno install -g": "tests/install covers it",
  "deno run -A $SOURCES": "tests/install covers it",
  "npm install --no-save": "the import map provides the packages",
  "npm install node-nats-streaming": "the import map provides the package",
  "npm install @nats-io/jetstream": "the import map provides the packages",
  "install -m": "deployment_test.ts checks these files",
  "systemctl enable": "deployment_test.ts checks the unit",
  "launchctl bootstrap": "scripts/launchd_test.ts checks the job",
  "docker build": "tests/install follows the Dockerfile without an engine",
  "docker run": "tests/install follows the Dockerfile without an engine",
  "docker compose": "deployment_test.ts checks the file",
  "kubectl apply": "deployment_test.ts runs a cluster with the manifest's configuration",
};

const THREE_HOSTS = ["host1", "host2", "host3"];

const repository = fileURLToPath(new URL("../../..", import.meta.url));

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

/** The stream `ORDERS` has two messages, and its consumer `billing` may have one of them unacknowledged. */
async function addOrders(reader: Reader, more = {}): Promise<void> {
  await using connection = await reader.connect();
  const { streams, consumers } = await jetstreamManager(connection);
  await streams.add({ name: "ORDERS", subjects: ["orders.>"] });
  await consumers.add("ORDERS", { durable_name: "billing", ack_policy: "explicit", max_ack_pending: 1, ...more });
  for (const text of ["1", "2"]) await jetstream(connection).publish("orders.new", text);
  await (await jetstream(connection).consumers.get("ORDERS", "billing")).next();
}

async function assertHasOrders(reader: Reader): Promise<void> {
  await using connection = await reader.connect();
  const { num_pending, num_ack_pending } = await (await jetstreamManager(connection)).consumers.info(
    "ORDERS",
    "billing",
  );
  assert.equal(num_pending + num_ack_pending, 2);
}

async function assertKeyIsKept(reader: Reader, host: string): Promise<void> {
  await using connection = await reader.connect({ host });
  assert.equal((await (await new Kvm(connection).open("config")).get("key"))?.string(), "value");
}

/** Runs a shell block of a page again. */
async function repeat(reader: Reader, page: string, section: string): Promise<void> {
  const block = blocksOf(page).find((each) => each.section === section && each.language === "sh");
  assert.ok(block);
  await reader.type(block.text, block.host);
}

const START = "nats-streaming-server -js -sd data";
const SHOP = { user: "shop", pass: "the shop's secret" };

/** Follows the sections of a page. `command` replaces the program under test. */
export async function follow(fixture: Scenario, walkthrough: Walkthrough, command?: readonly string[]): Promise<void> {
  const { page, sections, end, ...options } = walkthrough;
  const reader = new Reader(fixture, {
    ...options,
    ...(command && { command }),
    skipped: Object.keys(skippedCommands),
  });
  await options.setUp?.(reader);
  for (const block of blocksOf(page)) {
    if (sections.includes(block.section)) await reader.follow(block);
  }
  if (!walkthrough.hasProblem) await reader.assertHealthy();
  await end?.(reader);
}

/** All commands of the README, in their order and in one directory. */
export const readme: Walkthrough = {
  page: "README.md",
  sections: ["Run, test, install", "Publish and read", "Try a three-node cluster"],
  // After a kill, the nodes of `local-cluster` would still write for a moment.
  end: (reader) => reader.stop(),
};

export const walkthroughs: readonly Walkthrough[] = [
  readme,
  { page: "docs/library.md", sections: ["In a test", "A custom store"], setUp: linkRepository },
  { page: "docs/jetstream.md", sections: ["A stream and a consumer"] },
  {
    page: "docs/publishing.md",
    sections: ["Batches, counters and schedules", "Atomic batches", "Fast batches", "Counters", "Schedules"],
  },
  {
    page: "docs/consumers.md",
    sections: ["Consumers", "Ordering by key", "Dead letters", "Sending dead letters back"],
  },
  { page: "docs/mirrors.md", sections: ["Mirrors and sources"] },
  { page: "docs/stan.md", sections: ["Durable subscriptions", "Sharing data with JetStream clients"] },
  {
    page: "docs/cluster.md",
    sections: [
      "Three hosts",
      "Adding and removing nodes",
      "Replacing a node",
      "Recovering from quorum loss",
      "Running a node standalone",
    ],
    hosts: THREE_HOSTS,
    begin: {
      "Adding and removing nodes": assertOneCluster,
      "Replacing a node": (reader) => reader.lose("host3/data"),
      "Recovering from quorum loss": async (reader) => {
        await reader.spread(1);
        await reader.lose("host1/data", "host3/data");
        await reader.stop();
      },
      "Running a node standalone": async (reader) => {
        await reader.type("nats-streaming-server -c node.conf -server_name host1", "host1");
        await reader.spread(1);
        await assertKeyIsKept(reader, "host1");
        await reader.stop();
      },
    },
    end: (reader) => assertKeyIsKept(reader, "host2"),
    unseen: ["no leader: waiting for", "read: term 7"],
  },
  {
    page: "docs/cluster.md",
    sections: ["Three nodes by flags, and a fourth"],
    end: async (reader) => {
      await reader.publish("hello");
      await reader.spread(1);
    },
  },
  {
    page: "docs/cluster.md",
    sections: ["Three files"],
    hosts: THREE_HOSTS,
    before: {
      "nats-streaming-server -c a.conf": (reader) =>
        reader.typeOnHosts({ host2: "nats-streaming-server -c b.conf", host3: "nats-streaming-server -c c.conf" }),
    },
    end: async (reader) => {
      await reader.publish("hello", { clusterId: "mycluster", host: "host1" });
      await reader.read(["hello"], { clusterId: "mycluster", host: "host3" });
    },
  },
  {
    page: "docs/cluster.md",
    sections: ["An external NATS server in a file"],
    setUp: (reader) => reader.type("nats-server -p 4222"),
    end: (reader) => reader.publish("hello"),
  },
  {
    page: "docs/production.md",
    sections: ["Certificates", "Configuration", "Start", "Clients", "Backup", "Restore"],
    hosts: THREE_HOSTS,
    begin: {
      "Start": async (reader) => reader.copyToHosts("ca.pem", "cert.pem", "key.pem"),
      "Restore": async (reader) => {
        await reader.lose(...THREE_HOSTS.map((host) => `${host}/store`));
        await repeat(reader, "docs/production.md", "Start");
      },
    },
    end: async (reader) => {
      const ca = Deno.readTextFileSync(`${reader.fixture.folder}/ca.pem`);
      await using shop = await reader.connect({ ...SHOP, host: "host2", tls: { ca }, inboxPrefix: "_INBOX_shop" });
      const { ack_floor: floor } = await (await jetstream(shop).consumers.get("ORDERS", "billing")).info();
      assert.deepEqual([floor.stream_seq, (await jetstream(shop).publish("orders.new")).seq], [1, 2]);
      await assertCannotManage(shop);
      assert.match(String(await shop.subscribe("_INBOX.>").closed), /Permissions Violation for Subscription/);
      using client = Deno.createHttpClient({ caCerts: [ca] });
      const page = await fetch(`https://127.0.0.1:${reader.port(8222, "host2")}/streaming/clusterz`, { client });
      assert.deepEqual((await page.json()).members.map(({ id }: { id: string }) => id), THREE_HOSTS);
    },
  },
  edgeHostWalkthrough(),
  leafHostWalkthrough(),
  { page: "docs/leaf-nodes.md", sections: ["The connection"] },
  {
    page: "docs/mqtt.md",
    sections: ["Start", "TLS and permissions per device"],
    setUp: async () => requirePrograms("mosquitto_pub", "mosquitto_sub", "mosquitto_passwd"),
  },
  {
    page: "docs/bridges.md",
    sections: ["Try it"],
    setUp: async () => requirePrograms("mosquitto_pub", "mosquitto_sub"),
  },
  {
    page: "docs/security.md",
    sections: ["TLS", "STAN permissions"],
    end: async (reader) => {
      const tls = { caFile: `${reader.fixture.folder}/server-cert.pem` };
      {
        await using admin = await reader.connect({ user: "admin", pass: "the admin's secret", tls });
        await using shop = await reader.connect({ ...SHOP, tls, inboxPrefix: "_INBOX_shop" });
        await assertShopWorks(admin, shop);
        await assertCannotManage(shop);
      }
      await reader.type("nats-streaming-server -js -c stan-users.conf");
      await reader.publish("hello", SHOP);
      await reader.read(["hello"], SHOP);
      await using connection = await reader.connect(SHOP);
      await assertCannotManage(connection);
    },
  },
  {
    page: "docs/security.md",
    sections: ["External NATS server"],
    end: async (reader) => {
      await reader.publish("hello", SHOP);
      await using connection = await reader.connect(SHOP);
      await assertCannotManage(connection);
    },
  },
  { page: "docs/security.md", sections: ["Encryption at rest"], end: (reader) => reader.publish("hello") },
  {
    page: "docs/accounts.md",
    sections: ["Configuring accounts", "Administration"],
    begin: {
      "Administration": async (reader) => {
        await using bob = await reader.connect({ user: "bob", pass: "b" });
        await (await jetstreamManager(bob)).streams.add({ name: "EVENTS", subjects: ["events.>"] });
      },
    },
  },
  { page: "docs/monitoring.md", sections: ["Monitoring", "Signing in"] },
  {
    page: "docs/administration.md",
    sections: ["Channels", "Subscriptions", "Measuring a server"],
    setUp: (reader) => reader.type("nats-streaming-server -store file -dir data"),
    begin: {
      "Subscriptions": async (reader) => {
        await publishThree(reader);
        const worker = await reader.fixture.client(`nats://localhost:${reader.port(4222)}`, "worker");
        await worker.subscribe("foo", { durable: "bills" });
      },
    },
  },
  {
    page: "docs/backup.md",
    sections: ["Online backup", "Online restore", "Offline backup"],
    setUp: async (reader) => {
      await reader.type(START);
      await reader.publish("kept");
      await addOrders(reader);
    },
    begin: {
      "Online restore": async (reader) => {
        await reader.lose("data");
        await reader.type(START);
      },
      "Offline backup": (reader) => reader.stop(),
    },
    before: { "tar -xzf": (reader) => reader.lose("data") },
    end: async (reader) => {
      for (const channel of ["foo", "bar"]) await reader.read(["kept"], {}, channel);
      await assertHasOrders(reader);
    },
  },
  {
    page: "docs/troubleshooting.md",
    sections: ["Doctor"],
    hasProblem: true,
    setUp: (reader) => reader.type(START).then(() => addOrders(reader, { ack_wait: 1_000_000 })),
  },
  {
    page: "docs/coming-from-nats-server.md",
    sections: ["One server"],
    // The recorded store has overdue acks, and no worker runs.
    hasProblem: true,
    setUp: async (reader) => writeFiles(systemFiles(), `${reader.fixture.folder}/data`, filesOf(goldenStore("2.14"))),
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
    page: "docs/migrating-to-nats-server.md",
    sections: ["Copy", "Verify", "Move subscribers", "Move publishers"],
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
    },
    end: async (reader) => {
      await using target = await connect({ port: reader.port(4223) });
      assert.equal((await (await jetstream(target).consumers.get("foo", "worker_bills")).next())?.string(), "1");
    },
  },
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
];
