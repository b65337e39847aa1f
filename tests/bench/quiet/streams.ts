/** The JetStream workloads of a quiet server. */
import { execFileSync } from "node:child_process";
import { eventually } from "../../support/deadline.ts";
import type { Scenario } from "../../support/scenario.ts";
import { repeat } from "../growth/client.ts";
import { Deployment, type Product } from "../growth/deployment.ts";
import { sleep } from "../growth/usage.ts";

/** By unit. */
export type Figures = Record<string, number>;

/** Both servers return their garbage during the first pause. The second is measured. */
const SETTLING_SECONDS = 90, IDLE_SECONDS = 15;
const SECTOR = 512;

async function idleCpu(servers: Deployment): Promise<Figures> {
  await sleep(SETTLING_SECONDS * 1_000);
  return { "CPU ms per second": await servers.cpuOf(() => sleep(IDLE_SECONDS * 1_000)) / IDLE_SECONDS };
}

/** Each stream has a message that expires in a day. */
export async function idleStreams(fixture: Scenario, product: Product): Promise<Figures> {
  const servers = await Deployment.start(fixture, product, 1);
  const client = await servers.connect();
  await repeat(1_500, async (i) => {
    await client.createStream(`S${i}`, { max_age: 86_400e9 });
    await client.publish(1, () => `S${i}.a`);
  }, 10);
  return await idleCpu(servers);
}

export async function idleCluster(fixture: Scenario, product: Product): Promise<Figures> {
  const servers = await Deployment.start(fixture, product, 3);
  const client = await servers.connect();
  await eventually(() => client.createStream("S").catch(() => undefined), "the stream's creation");
  await client.publish(1, () => "S.a");
  return await idleCpu(servers);
}

/** A process's own counter omits the file system's journal, and counts whole folios. */
function bytesWrittenUnder(folder: string): number {
  const device = execFileSync("stat", ["--format=%Hd:%Ld", folder], { encoding: "utf8" }).trim();
  return SECTOR * Number(Deno.readTextFileSync(`/sys/dev/block/${device}/stat`).trim().split(/ +/)[6]);
}

/** Ten messages of 128 bytes per second, on a standalone server that has not warmed up. */
export async function singleMessages(fixture: Scenario, product: Product): Promise<Figures> {
  const count = 150;
  const servers = await Deployment.start(fixture, product, 1);
  const client = await servers.connect();
  await client.createStream("S");
  await client.publish(1, () => "S.a");
  execFileSync("sync");
  const before = bytesWrittenUnder(fixture.folder);
  const cpu = await servers.cpuOf(() => repeat(count, () => Promise.all([client.publish(1, () => "S.a"), sleep(100)])));
  execFileSync("sync");
  return {
    "kB written each": (bytesWrittenUnder(fixture.folder) - before) / count / 1_000,
    "CPU ms each": cpu / count,
  };
}

/** A mirror copies a backlog of 128-byte messages on one server. The first mirror warms the server up. */
export async function mirrored(fixture: Scenario, product: Product): Promise<Figures> {
  const count = 20_000;
  const servers = await Deployment.start(fixture, product, 1);
  const client = await servers.connect();
  await client.createStream("S");
  await client.publish(count, () => "S.a");
  const copy = async (name: string) => {
    await client.createStream(name, { subjects: undefined, mirror: { name: "S" } });
    while ((await client.state(name)).messages < count) await sleep(200);
  };
  await copy("FIRST");
  return { "CPU µs each": 1_000 * await servers.cpuOf(() => copy("SECOND")) / count };
}
