/**
 * Makes the stores in this folder with real nats-servers:
 *
 *     NATS_SERVERS=2.9=PATH,2.10=PATH,2.14=PATH,2.15=PATH deno run -A tests/golden/nats_server/make.ts [NAME...]
 *
 * The committed ones are from 2.9.25, 2.10.29, 2.14.3 and 2.15.3. Each server is stopped, its files are saved, and it is
 * started again to record what a client sees.
 */
import { Buffer } from "node:buffer";
import { gzipSync } from "node:zlib";
import { jetstream } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import { Objm } from "@nats-io/obj";
import { connect, headers, type NatsConnection } from "@nats-io/transport-node";
import { eventually } from "../../support/deadline.ts";
import { api, dumpDeliveries, dumpStreams } from "../../support/jetstream/jetstream_dump.ts";
import { newerNatsServers } from "../../support/processes/nats_server.ts";
import { STORE_KEY } from "../../support/jetstream/nats_server_stores.ts";
import { freePorts } from "../../support/ports.ts";

interface Recipe {
  readonly version: string;
  readonly fill: (nc: NatsConnection, version: string, account: string) => Promise<void>;
  readonly cipher?: string;
  /** The server is killed, so that its indexes are stale. */
  readonly crashes?: boolean;
  readonly accounts?: readonly string[];
  readonly servers?: number;
}

const RECIPES: Record<string, Recipe> = {
  "2.9": { version: "2.9", fill: everything },
  "2.10": { version: "2.10", fill: everything },
  "2.14": { version: "2.14", fill: everything },
  "2.15": { version: "2.15", fill: everything },
  "2.9-killed": { version: "2.9", fill: everything, crashes: true },
  "2.14-killed": { version: "2.14", fill: everything, crashes: true },
  "2.9-aes": { version: "2.9", fill: orders, cipher: "aes" },
  "2.10-aes": { version: "2.10", fill: orders, cipher: "aes" },
  "2.15-chacha": { version: "2.15", fill: orders, cipher: "chacha" },
  "2.14-accounts": { version: "2.14", fill: perAccount, accounts: ["SHOP", "BANK"], cipher: "chacha" },
  "2.15-features": { version: "2.15", fill: features },
  "2.14-cluster": { version: "2.14", fill: replicated, servers: 3 },
};

const SECOND = 1e9;

function sleep(millis: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, millis));
}

function create(nc: NatsConnection, name: string, config: object): Promise<unknown> {
  return api(nc, `STREAM.CREATE.${name}`, { name, ...config });
}

async function publish(nc: NatsConnection, count: number, subject: (i: number) => string, size = 0): Promise<void> {
  for (let i = 1; i <= count; i++) {
    const id = i % 10 === 0 ? { msgID: `id-${i}` } : {};
    await jetstream(nc).publish(subject(i), `message ${i} `.padEnd(size, "."), id);
  }
}

/** Creates a consumer, takes `count` messages, and acknowledges all but `pending`. */
async function consume(nc: NatsConnection, stream: string, config: object, count: number, pending: number[] = []) {
  const { name } = await api(nc, `CONSUMER.DURABLE.CREATE.${stream}.${Object.values(config)[0]}`, {
    stream_name: stream,
    config: { ack_policy: "explicit", ack_wait: SECOND, ...config },
  });
  const next = () => nc.request(`$JS.API.CONSUMER.MSG.NEXT.${stream}.${name}`, "1", { timeout: 5_000, noMux: true });
  const taken = [];
  for (let i = 0; i < count; i++) taken.push(await next());
  for (const { reply } of taken) {
    if (!pending.includes(Number(reply!.split(".")[5]))) await nc.request(reply!, "+ACK");
  }
  // The oldest pending message is delivered a second time.
  if (pending.length === 0) return;
  await sleep(1_300);
  await next();
}

/** Several small blocks, which are compressed from 2.10 on, with deleted, erased and purged messages. */
async function orders(nc: NatsConnection, version: string): Promise<void> {
  const compression = version === "2.9" ? {} : { compression: "s2" };
  const window = { duplicate_window: 50 * 365 * 86_400 * SECOND };
  await create(nc, "ORDERS", { subjects: ["orders.>"], max_bytes: 120_000, ...window, ...compression });
  await publish(nc, 70, (i) => `orders.${["eu", "us", "asia"][i % 3]}`, 1_000);
  const several = headers();
  several.append("Trace", "a");
  several.append("Trace", "b");
  await jetstream(nc).publish("orders.empty", "", { headers: several });
  await publish(nc, 1, () => "orders.last");
  await api(nc, "STREAM.PURGE.ORDERS", { seq: 5 });
  await api(nc, "STREAM.PURGE.ORDERS", { filter: "orders.asia", keep: 3 });
  await api(nc, "STREAM.MSG.DELETE.ORDERS", { seq: 7, no_erase: true });
  await api(nc, "STREAM.MSG.DELETE.ORDERS", { seq: 67 });
  await api(nc, "STREAM.MSG.DELETE.ORDERS", { seq: 72, no_erase: true });
  await consume(nc, "ORDERS", { durable_name: "billing" }, 8, [9, 13]);
  await consume(nc, "ORDERS", { durable_name: "eu", filter_subject: "orders.eu" }, 4);
  await consume(nc, "ORDERS", { durable_name: "unused" }, 0);
}

async function everything(nc: NatsConnection, version: string): Promise<void> {
  await orders(nc, version);
  await create(nc, "JOBS", { subjects: ["jobs.*"], retention: "workqueue" });
  await publish(nc, 12, (i) => `jobs.${i % 2}`);
  await consume(nc, "JOBS", { durable_name: "worker", max_deliver: 5 }, 8, [2, 5, 6]);
  await create(nc, "NEWS", { subjects: ["news.*"], retention: "interest" });
  await consume(nc, "NEWS", { durable_name: "idle" }, 0);
  await publish(nc, 6, () => "news.today");
  await consume(nc, "NEWS", { durable_name: "reader" }, 4);
  await create(nc, "SENSORS", { subjects: ["sensors.*"], max_msgs_per_subject: 2 });
  await publish(nc, 20, (i) => `sensors.${i === 1 ? "rare" : i % 3}`);
  await create(nc, "EVENTS", { subjects: ["events"], max_msgs: 5, description: "one literal subject" });
  await publish(nc, 9, () => "events");
  await create(nc, "PURGED", { subjects: ["purged.*"] });
  await publish(nc, 7, () => "purged.a");
  await api(nc, "STREAM.PURGE.PURGED");
  await create(nc, "UNUSED", { subjects: ["unused.*"] });
  await create(nc, "SEALED", { subjects: ["sealed.*"] });
  await publish(nc, 2, () => "sealed.a");
  await api(nc, "STREAM.UPDATE.SEALED", { name: "SEALED", subjects: ["sealed.*"], sealed: true });
  const bucket = await new Kvm(nc).create("config", { history: 3 });
  for (let i = 1; i <= 15; i++) await bucket.put(`key${i % 3}`, `value ${i}`);
  await bucket.delete("key1");
  await bucket.purge("key2");
  const objects = await new Objm(nc).create("files");
  for (const size of [2_000, 5_000]) {
    await objects.putBlob({ name: "report", options: { max_chunk_size: 1_024 } }, new Uint8Array(size).fill(7));
  }
}

/** Mirrors, sources, the stream options of 2.10 to 2.14, and every kind of consumer. */
async function features(nc: NatsConnection): Promise<void> {
  const send = (subject: string, text: string, name: string, value: string) => {
    const given = headers();
    given.set(name, value);
    return jetstream(nc).publish(subject, text, { headers: given });
  };
  await create(nc, "ORIGIN", {
    ...{ subjects: ["origin.*"], first_seq: 5_000_000_000, metadata: { team: "a" }, allow_direct: true },
    ...{ subject_transform: { src: "origin.*", dest: "stored.$1" }, republish: { src: "stored.>", dest: "seen.>" } },
    ...{ allow_atomic: true },
  });
  await create(nc, "TTL", { subjects: ["ttl.*"], allow_msg_ttl: true });
  await create(nc, "MIRROR", { mirror: { name: "ORIGIN" }, mirror_direct: true });
  await create(nc, "ALL", { sources: [{ name: "ORIGIN" }, { name: "TTL" }] });
  await create(nc, "COUNTER", { subjects: ["count.*"], allow_msg_counter: true });
  await create(nc, "LATER", { subjects: ["later.*"], allow_msg_schedules: true });
  await publish(nc, 6, (i) => `origin.${i % 2}`);
  await send("ttl.a", "kept", "Nats-TTL", "400000h");
  await send("ttl.b", "expired", "Nats-TTL", "1s");
  for (const step of ["+5", "+2"]) await send("count.a", "", "Nats-Incr", step);
  const schedule = headers();
  schedule.set("Nats-Schedule", "@at 2100-01-01T00:00:00Z");
  schedule.set("Nats-Schedule-Target", "later.due");
  await jetstream(nc).publish("later.a", "scheduled", { headers: schedule });
  await consume(nc, "ORIGIN", { durable_name: "all", ack_policy: "all" }, 2);
  await consume(nc, "ORIGIN", { durable_name: "last", deliver_policy: "last" }, 0);
  await consume(nc, "ORIGIN", { durable_name: "new", deliver_policy: "new" }, 0);
  await consume(nc, "ORIGIN", { durable_name: "from", deliver_policy: "by_start_sequence", opt_start_seq: 5e9 + 3 }, 0);
  await consume(
    nc,
    "ORIGIN",
    { durable_name: "several", filter_subjects: ["stored.0", "stored.2"], backoff: [SECOND] },
    1,
  );
  await publish(nc, 1, () => "origin.1");
  await consume(
    nc,
    "ORIGIN",
    { durable_name: "each", deliver_policy: "last_per_subject", filter_subject: "stored.*" },
    0,
  );
  const others = {
    push: { durable_name: "push", deliver_subject: "pushed", deliver_group: "g", idle_heartbeat: 5 * SECOND },
    paused: { durable_name: "paused", pause_until: "2100-01-01T00:00:00Z" },
    pinned: { durable_name: "pinned", priority_groups: ["a"], priority_policy: "pinned_client" },
    named: { name: "named", inactive_threshold: 3_600 * SECOND },
  };
  await create(nc, "IDLE", { subjects: ["idle"] });
  for (const [name, config] of Object.entries(others)) {
    await api(nc, `CONSUMER.CREATE.IDLE.${name}`, {
      stream_name: "IDLE",
      config: { ack_policy: "explicit", ...config },
    });
  }
}

/** The same names in each account, with different messages. */
async function perAccount(nc: NatsConnection, _version: string, account: string): Promise<void> {
  await create(nc, "EVENTS", { subjects: ["events"] });
  await publish(nc, account === "SHOP" ? 3 : 5, () => "events");
  await consume(nc, "EVENTS", { durable_name: "reader" }, 2, [1]);
}

/** Streams of three replicas, and one stream of one replica on each server. */
async function replicated(nc: NatsConnection): Promise<void> {
  await eventually(
    () => create(nc, "JOBS", { subjects: ["jobs.*"], retention: "workqueue", num_replicas: 3 }).catch(() => undefined),
    "a leader",
  );
  await publish(nc, 12, (i) => `jobs.${i % 2}`);
  await consume(nc, "JOBS", { durable_name: "worker" }, 8, [2, 5, 6]);
  await create(nc, "ORDERS", { subjects: ["orders.>"], num_replicas: 3 });
  await publish(nc, 30, (i) => `orders.${i % 3}`, 100);
  await consume(nc, "ORDERS", { durable_name: "single", num_replicas: 1 }, 5, [3]);
  for (const server of [0, 1, 2]) {
    await create(nc, `LOCAL${server}`, { subjects: [`local.${server}.*`], placement: { tags: [`n${server}`] } });
    await publish(nc, 4, () => `local.${server}.a`, server === 1 ? 400_000 : 0);
    await consume(nc, `LOCAL${server}`, { durable_name: "reader" }, 2, [2]);
  }
}

function filesBelow(directory: string, prefix = ""): [string, string][] {
  return [...Deno.readDirSync(`${directory}/${prefix}`)].flatMap(({ name, isDirectory }) =>
    isDirectory
      ? filesBelow(directory, `${prefix}${name}/`)
      : [[prefix + name, Buffer.from(Deno.readFileSync(`${directory}/${prefix}${name}`)).toString("base64")]]
  );
}

async function make({ version, fill, cipher, crashes, accounts = ["$G"], servers = 1 }: Recipe): Promise<object> {
  const directory = Deno.makeTempDirSync();
  const routes = freePorts(servers);
  const configOf = (server: number) => `
    jetstream { store_dir: "${directory}/${server}", ${cipher ? `key: "${STORE_KEY}", cipher: ${cipher}` : ""} }
    ${
    accounts[0] === "$G"
      ? ""
      : `accounts { ${
        accounts.map((name) => `${name} { jetstream: enabled, users: [{ user: ${name}, password: x }] }`).join("\n")
      } }`
  }
    ${
    servers === 1 ? "" : `server_name: n${server}, server_tags: [n${server}]
      cluster { name: c, listen: "127.0.0.1:${routes[server]}", routes: ${
      JSON.stringify(routes.map((port) => `nats://127.0.0.1:${port}`))
    } }`
  }`;
  const run = async <T>(signal: Deno.Signal, use: (nc: NatsConnection, account: string) => Promise<T>) => {
    const ports = freePorts(servers);
    const running = ports.map((port, server) => {
      const config = `${directory}/${server}.conf`;
      Deno.writeTextFileSync(config, configOf(server));
      const args = ["-c", config, "-a", "127.0.0.1", "-p", String(port)];
      return new Deno.Command(newerNatsServers[version]!, { args, stderr: "null" }).spawn();
    });
    const results: Record<string, T> = {};
    try {
      // Servers elect a leader and let the ack waits of their consumers end.
      await sleep(servers === 1 ? 3_000 : 12_000);
      for (const account of accounts) {
        const login = account === "$G" ? {} : { user: account, pass: "x" };
        const nc = await connect({ servers: `127.0.0.1:${ports[0]}`, ...login });
        results[account] = await use(nc, account);
        await nc.close();
      }
      // Consumers write their state in the background, and 2.9 its block indexes.
      await sleep(2_500);
    } finally {
      for (const server of running) server.kill(signal);
      await Promise.all(running.map(({ status }) => status));
    }
    return results;
  };
  await run(crashes ? "SIGKILL" : "SIGINT", (nc, account) => fill(nc, version, account));
  const saved = routes.map((_, server) => Object.fromEntries(filesBelow(`${directory}/${server}`)));
  const seen = await run("SIGKILL", async (nc) => {
    const streams = await dumpStreams(nc);
    return { streams, deliveries: await dumpDeliveries(nc, streams) };
  });
  Deno.removeSync(directory, { recursive: true });
  return { servers: saved, accounts: seen };
}

await Promise.all((Deno.args.length > 0 ? Deno.args : Object.keys(RECIPES)).map(async (name) => {
  const packed = gzipSync(JSON.stringify(await make(RECIPES[name]!)), { level: 9 });
  Deno.writeFileSync(new URL(`${name}.json.gz`, import.meta.url), packed);
  console.log(`${name}: ${packed.length} bytes`);
}));
