/**
 * Measures what a server holds under a memory limit. Each item grows until it is refused, and then all grow together. The
 * servers are killed and started again, a node catches up from a snapshot, and a removal must make room. A run fails if the
 * kernel kills a process. Needs Linux and root. `STREAMING_SERVER` names another program, such as a binary.
 *
 *     deno task bench limits [64] [128] [cluster] [plain] [tls] [<item> ...] [<burst> ...] [together] [lowered] [all]
 *         [estimates | shrunk]
 *
 * Without a word of a kind, all of that kind run. In a burst, many clients act at once, and all must be served. `all` has
 * all kinds of burst at once, from 128 MB on. `estimates`
 * compares the budget's figures with the growth of the process, which takes two idle periods per item. `shrunk` starts a
 * standalone server on what it has stored with three times the memory, and deletes the streams.
 */
import { MEMORY_OF } from "../../src/streaming/mod.ts";
import { MB, sleep } from "./growth/usage.ts";
import { allBursts } from "./limits/all_bursts.ts";
import { BURSTS } from "./limits/bursts.ts";
import { deleteChannel, type Item, ITEMS, keyOf } from "./limits/items.ts";
import { type Deployment, PATIENCE, Site } from "./limits/site.ts";

const SIZES = { "64": [1, 64], "128": [1, 128], "cluster": [3, 128] } as const;
/** Together they are more than a snapshot leaves in the log. */
const OVERWRITES = 400, LARGE_VALUE = new Uint8Array(400_000);
/** An idle server has collected its garbage after this long. */
const IDLE_TIME = 60_000;
const ESTIMATE_ERROR = 0.25;
const USED = "nss_memory_used_bytes", APPLIED = "nss_raft_applied_index";

function chosen<T extends string>(words: readonly T[]): readonly T[] {
  const given = words.filter((word) => Deno.args.includes(word));
  return given.length > 0 ? given : words;
}

/** Grows the items in turns, until each is refused or `isEnough`. */
async function grow(site: Site, counts: Map<Item, number>, isEnough = async () => false): Promise<void> {
  for (const growing = new Set(counts.keys()); growing.size > 0 && !await isEnough();) {
    for (const item of growing) {
      const count = counts.get(item)!;
      if (await item.add(site, count)) counts.set(item, count + item.step);
      else growing.delete(item);
    }
  }
}

async function prepared(site: Site, items: readonly Item[]): Promise<Map<Item, number>> {
  await site.start();
  site.stage = `growing from ${site.memories[0]! | 0} MB`;
  for (const item of items) await item.prepare?.(site);
  return new Map(items.map((item) => [item, 0]));
}

async function causeSnapshots(site: Site): Promise<void> {
  const overwrite = () => site.nats.request(keyOf(0), LARGE_VALUE, { timeout: 30_000 });
  for (let i = 0; i < OVERWRITES; i++) await site.until(async () => "seq" in (await overwrite()).json<object>());
}

/** A node that has almost all of the state replaces it by a snapshot. */
async function catchUp(site: Site): Promise<void> {
  site.stage = "catching up";
  await site.kill(2);
  await causeSnapshots(site);
  const applied = await site.metric(APPLIED);
  await site.start();
  await site.until(async () => await site.metric(APPLIED, 2) >= applied);
}

async function capacityOf(site: Site, items: readonly Item[]): Promise<string> {
  const counts = await prepared(site, items);
  await grow(site, counts);
  if (items.some(({ isStored }) => isStored)) {
    if (site.deployment.nodes > 1 && items.length === 1 && items[0]?.name === "keys") await catchUp(site);
    const applied = await site.metric(APPLIED);
    site.stage = `restarting with ${[...counts.values()]}, after a peak of ${site.peak | 0} MB`;
    await site.kill();
    await site.start();
    for (let node = 0; node < site.deployment.nodes; node++) {
      await site.until(async () => await site.metric(APPLIED, node) >= applied);
    }
    const { offline } = (await site.nats.request("$JS.API.STREAM.LIST", "", { timeout: 60_000 })).json<
      { offline?: object }
    >();
    if (offline !== undefined) throw new Error(`offline after a restart: ${Object.keys(offline)}`);
  }
  site.stage = "making room";
  for (const item of items) await item.free(site);
  const [first] = items;
  await site.until(() => first!.add(site, 0));
  return `${items.length === 1 ? counts.get(first!)!.toLocaleString("en-US") : "refused"} (peak ${site.peak | 0} MB)`;
}

/** The servers fill half as much memory again with keys, and then all start with their own limit. */
async function afterLowering(site: Site): Promise<string> {
  const { deployment } = site;
  const keys = ITEMS.filter(({ name }) => name === "keys");
  site.deployment = { ...deployment, megabytes: 1.5 * deployment.megabytes };
  const counts = await prepared(site, keys);
  await grow(site, counts);
  if (deployment.nodes > 1) await causeSnapshots(site);
  await site.kill();
  Object.assign(site, { deployment, peak: 0, stage: `starting with less memory and ${[...counts.values()]} keys` });
  await site.start();
  const { error } = (await site.nats.request("$JS.API.STREAM.INFO.keys", "", { timeout: 60_000 })).json<
    { error?: object }
  >();
  if (error === undefined && deployment.nodes === 1) throw new Error("the stream is not offline");
  if (deployment.nodes > 1) {
    site.stage = `overwriting with less memory, after a peak of ${site.peak | 0} MB`;
    await causeSnapshots(site);
  }
  for (const item of keys) {
    if (!await item.free(site) || !await item.add(site, 0)) throw new Error("a purge makes no room");
  }
  return `${[...counts.values()]} keys were purged (peak ${site.peak | 0} MB)`;
}

async function afterShrinking(site: Site, items: readonly Item[]): Promise<string> {
  const { deployment } = site;
  site.deployment = { ...deployment, megabytes: 3 * deployment.megabytes };
  const counts = await prepared(site, items);
  // A stream keeps a million message ids at most, so those are never refused.
  await grow(site, counts, async () => [...counts].some(([{ name }, count]) => name === "ids" && count >= 1e6));
  await site.kill();
  Object.assign(site, { deployment, peak: 0, stage: `starting with less memory and ${[...counts.values()]}` });
  await site.start();
  const api = async (operation: string) =>
    (await site.nats.request(`$JS.API.${operation}`, "", { timeout: 60_000 })).json<{ streams?: string[] | null }>();
  // The MQTT broker reads its sessions for its first client at the latest.
  await Promise.race([ITEMS.find(({ name }) => name === "mqtt")!.add(site, 0), sleep(10_000)]);
  site.disconnect();
  const [, channels = 0] = [...counts].find(([{ name }]) => name === "channels") ?? [];
  for (let i = 0; i < channels; i++) await deleteChannel(site, `channel.${i}`);
  await site.until(async () => {
    const { streams } = await api("STREAM.NAMES");
    for (const name of streams ?? []) await api(`STREAM.DELETE.${name}`);
    return streams !== undefined && (streams?.length ?? 0) <= 1;
  });
  await site.until(async () => (await items[0]!.prepare?.(site), items[0]!.add(site, 0)));
  return `${[...counts.values()]} were deleted (peak ${site.peak | 0} MB)`;
}

async function served(site: Site, burst: (site: Site) => Promise<unknown>): Promise<string> {
  await site.start();
  site.stage = "serving a burst";
  const begun = Date.now();
  await Promise.race([burst(site), sleep(PATIENCE).then(() => Promise.reject(new Error("timed out")))]);
  return `served in ${Math.ceil((Date.now() - begun) / 1_000)} s (peak ${site.peak | 0} MB)`;
}

async function estimateOf(site: Site, [item]: readonly Item[]): Promise<string> {
  const counts = await prepared(site, [item!]);
  const budget = await site.metric("nss_memory_budget_bytes");
  const settled = async () => {
    await site.metric(USED);
    await sleep(IDLE_TIME);
    return [site.memories[0]! * MB, await site.metric(USED), counts.get(item!)!] as const;
  };
  await grow(site, counts, async () => await site.metric(USED) > budget / 10);
  const before = await settled();
  await grow(site, counts);
  const after = await settled();
  const [measured, estimated] = [0, 1].map((i) => Math.round((after[i]! - before[i]!) / (after[2] - before[2])));
  // The budget includes the copy that a start, or the installation of a snapshot, needs.
  const isIndex = ["keys", "messages", "ids", "schedules"].includes(item!.name);
  const copies = item!.name === "pending" || (isIndex && site.deployment.nodes > 1) ? 2 : 1;
  // It also includes the buffers and open files of a channel that is written.
  const idleShare = item!.name === "channels" ? MEMORY_OF.idleChannel / MEMORY_OF.channel : 1;
  const text = `estimated ${estimated} B, measured ${measured} B (peak ${site.peak | 0} MB)`;
  if (Math.abs(estimated! * idleShare / copies / measured! - 1) > ESTIMATE_ERROR) throw new Error(text);
  return text;
}

// The runtime's first start compiles the code, which takes more memory than these limits.
const first = new Site({ nodes: 1, megabytes: 1_024, isSecure: true });
await first.start().finally(() => first.end());

let hasFailed = false;
const isEstimating = Deno.args.includes("estimates"), isShrinking = Deno.args.includes("shrunk");
for (const size of chosen(Object.keys(SIZES) as (keyof typeof SIZES)[])) {
  for (const transport of chosen(["plain", "tls"])) {
    const [nodes, megabytes] = SIZES[size];
    const deployment: Deployment = { nodes, megabytes, isSecure: transport === "tls" };
    const others = isEstimating ? [] : ["together", "lowered", ...Object.keys(BURSTS), "all"];
    for (const name of chosen([...ITEMS.map(({ name }) => name), ...others])) {
      const [items, burst] = [ITEMS.filter((item) => [item.name, "together"].includes(name)), BURSTS[name]];
      if (isShrinking && (nodes > 1 || !items.some(({ isStored }) => isStored))) continue;
      if (name === "all" && megabytes < 128) continue;
      const site = new Site({ ...deployment, hasAccounts: name === "all" });
      const measure = isEstimating
        ? estimateOf
        : isShrinking
        ? afterShrinking
        : name === "lowered"
        ? afterLowering
        : capacityOf;
      const run = name === "all" ? allBursts(site) : burst === undefined ? measure(site, items) : served(site, burst);
      run.catch(() => {});
      const result = await Promise.race([run, site.failed]).catch(async (error) => {
        hasFailed = true;
        const cause = await Promise.race([site.failed.catch((cause) => cause), sleep(500)]) ?? error;
        return `FAILED at ${site.peak | 0} MB while ${site.stage}: ${cause.message}`;
      });
      await site.end();
      console.log(`${nodes} × ${megabytes} MB, ${transport}, ${name}: ${result}`);
    }
  }
}
Deno.exit(hasFailed ? 1 : 0);
