/**
 * Three real hosts under network, disk and clock faults. Prints publish latencies; a publisher on a healthy host may
 * wait at most one second. Needs Linux, root, iproute2, e2fsprogs and libfaketime, and is skipped with a message
 * otherwise.
 */
import assert from "node:assert/strict";
import { eventually } from "../support/deadline.ts";
import { networkScenario } from "../support/processes/hosts.ts";
import { CHANNEL, checkAll, readAll } from "../support/processes/publishing_load.ts";
import { RawNatsClient } from "../support/nats/raw_nats_client.ts";
import type { Scenario } from "../support/scenario.ts";
import { canSetClocks } from "./host_clock.ts";
import { canHangDisks } from "./host_disk.ts";
import { Publisher } from "./publisher.ts";
import { pause, Site } from "./site.ts";

function faultScenario(name: string, run: (fixture: Scenario) => Promise<void>, isPossible = true): void {
  networkScenario(import.meta.url, name, run, { ignore: !isPossible });
}

/** Asserts that every host stores each acknowledged message exactly once. */
async function mustBeStoredOnce(site: Site, publishers: readonly Publisher[]): Promise<void> {
  const acked = new Set(publishers.flatMap((publisher) => [...publisher.acked]));
  const stored = checkAll(await readAll(publishers[0]!.client), acked);
  assert.equal(await site.messagesOf(CHANNEL), stored.length);
}

faultScenario("messages stay for their age while one clock after another is ten minutes ahead", async (fixture) => {
  const settings = 'store_limits { channels { aged { max_age: "4m" } } }';
  const site = await Site.make(fixture, { settings, clocks: true });
  const { leader, others: [follower, healthy] } = await site.leader();
  const client = await site.client("aged", healthy);
  await Promise.all(Array.from({ length: 500 }, (_, i) => client.publish("aged", `${i}`)));
  const publisher = await Publisher.start(site, healthy);
  for (let round = 0; round < 3; round++) {
    site.clocks.get(follower)!.set(600);
    await pause(5_000);
    site.clocks.get(follower)!.set(0);
    site.clocks.get(leader)!.set(600);
    await pause(5_000);
    site.clocks.get(leader)!.set(0);
    await pause(1_000);
  }
  await publisher.stop();
  assert.equal(await site.messagesOf("aged"), 500);
  await mustBeStoredOnce(site, [publisher]);
  publisher.mustHaveWaitedLittle();
}, canSetClocks);

/** Returns a host's warnings from its cluster page, its Prometheus metrics and its status page. */
async function warningsOf(
  site: Site,
  host: string,
): Promise<readonly [alarms: readonly string[], count: number, page: string]> {
  const cluster = await site.page<{ alarms: string[] }>(host, "/streaming/clusterz");
  const status = await site.page<{ health: { text: string } }>(host, "/streaming/statusz");
  const [, count] = /^nss_raft_alarms\{.*\} (\d+)$/m.exec(await site.metrics(host))!;
  return [cluster!.alarms, Number(count), status!.health.text];
}

faultScenario("every host tells of a clock that is ten minutes ahead, as long as it is", async (fixture) => {
  const site = await Site.make(fixture, { clocks: true });
  const { leader, others: [follower] } = await site.leader();
  const [a, b] = [leader, follower].sort();
  for (const whose of [follower, leader]) {
    const expected = new RegExp(
      `^the clocks of nodes "${a}" and "${b}" are (599|600|601) s apart: set them right$`,
      "i",
    );
    site.clocks.get(whose)!.set(600);
    for (const host of site.clocks.keys()) {
      await eventually(async () => {
        const [alarms, count, page] = await warningsOf(site, host);
        return alarms.some((alarm) => expected.test(alarm)) && count === alarms.length &&
            /s apart: set them right/.test(page) || undefined;
      }, `${host} to tell of the clock of ${whose}`);
    }
    site.clocks.get(whose)!.set(0);
    for (const host of site.clocks.keys()) {
      await eventually(async () => {
        const [alarms, count, page] = await warningsOf(site, host);
        return alarms.length === 0 && count === 0 && page.startsWith("All is well") || undefined;
      }, `${host} to find all well again`);
    }
  }
}, canSetClocks);

faultScenario("no message is stored twice when the leader's disk hangs for long", async (fixture) => {
  const site = await Site.make(fixture);
  const { leader, others: [healthy] } = await site.leader();
  const publishers = [await Publisher.start(site, leader), await Publisher.start(site, healthy)];
  await site.disks.get(leader)!.hang();
  await pause(11_500);
  await site.disks.get(leader)!.respond();
  await pause(3_000);
  for (const publisher of publishers) await publisher.stop();
  await mustBeStoredOnce(site, publishers);
  publishers[1]!.mustHaveWaitedLittle();
}, canHangDisks);

faultScenario(
  "a durable gets all in order whose host hears the leader no more, before that is cut off",
  async (fixture) => {
    const site = await Site.make(fixture);
    const { leader, others: [deaf, healthy] } = await site.leader();
    const publisher = await Publisher.start(site, healthy);
    const client = await site.client("sub", deaf);
    const { received } = await client.subscribe(CHANNEL, { durable: "dur", start: "first", maxInFlight: 1_000 });
    await pause(2_000);
    await site.hosts.lose(leader, deaf);
    await pause(1_500);
    await site.hosts.plug(leader, false);
    await pause(3_000);
    await site.hosts.restore(leader, deaf);
    await site.hosts.plug(leader, true);
    await pause(3_000);
    await publisher.stop();
    await mustBeStoredOnce(site, [publisher]);
    const count = await site.messagesOf(CHANNEL);
    await eventually(
      () => new Set(received.map(({ sequence }) => sequence)).size === count || undefined,
      "all messages",
    );
    let last = 0;
    const unmarked = new Set<number>();
    for (const { sequence, redelivered } of received) {
      assert.ok(sequence <= last || sequence === last + 1, `${sequence} came first after ${last}`);
      last = Math.max(last, sequence);
      // A delivery from the first leader may be delayed and arrive after the next leader's redelivery.
      assert.ok(redelivered || !unmarked.has(sequence), `${sequence} came twice as if it had never been sent`);
      if (!redelivered) unmarked.add(sequence);
    }
    publisher.mustHaveWaitedLittle();
  },
);

faultScenario("all but the one are served while two followers are cut off in turn", async (fixture) => {
  const site = await Site.make(fixture);
  const { leader, others } = await site.leader();
  const publishers = await Promise.all([leader, ...others].map((host) => Publisher.start(site, host)));
  for (const follower of [...others, ...others]) {
    const cutOff = publishers.find(({ host }) => host === follower)!;
    cutOff.isFaulty = true;
    await site.hosts.plug(follower, false);
    await pause(7_000);
    await site.hosts.plug(follower, true);
    // Wait until the host is a follower again.
    await pause(1_000);
    cutOff.isFaulty = false;
  }
  for (const publisher of publishers) await publisher.stop();
  assert.equal((await site.leader()).leader, leader);
  await mustBeStoredOnce(site, publishers);
  for (const publisher of publishers) publisher.mustHaveWaitedLittle();
});

/** Returns whether a host responds to a new NATS client, its ping, and an HTTP request. */
async function responds(site: Site, host: string): Promise<boolean> {
  const client = await RawNatsClient.connect(4222, true, site.hosts.address(host));
  await client.ask('CONNECT {"verbose":false}\r\n');
  await client.close();
  return await site.page(host, "/streaming/serverz") !== undefined;
}

/** Milliseconds. */
const REPLY_MAX = 2_000;

/** Probes a host until `end`, and returns its longest response time. */
async function longestReply(site: Site, host: string, end: Promise<unknown>): Promise<number> {
  let isOver = false;
  void end.then(() => isOver = true);
  let longest = 0;
  while (!isOver) {
    const began = performance.now();
    assert.ok(await Promise.race([responds(site, host), pause(REPLY_MAX)]), "no reply");
    longest = Math.max(longest, performance.now() - began);
    await pause(100);
  }
  return Math.round(longest);
}

for (const whose of ["follower", "leader"] as const) {
  faultScenario(`NATS, the pages and the cluster go on while the disk of a ${whose} hangs`, async (fixture) => {
    const site = await Site.make(fixture);
    const { leader, others: [follower, healthy] } = await site.leader();
    const victim = whose === "leader" ? leader : follower;
    const hosts = [victim, healthy];
    const publishers = await Promise.all(hosts.map((host) => Publisher.start(site, host)));
    await site.disks.get(victim)!.hang();
    const longest = await longestReply(site, victim, pause(8_000));
    await site.disks.get(victim)!.respond();
    await pause(2_000);
    for (const publisher of publishers) await publisher.stop();
    await mustBeStoredOnce(site, publishers);
    console.log(`the host whose disk hung answered within ${longest} ms`);
    for (const publisher of publishers) publisher.mustHaveWaitedLittle();
  }, canHangDisks);
}
