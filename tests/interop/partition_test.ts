/**
 * Injects every kind of network fault repeatedly into three hosts under load. Afterwards every acknowledged message
 * must be stored once, in sequence and identically on all hosts; a partitioned leader must have acknowledged nothing;
 * and every publisher that could reach the other two hosts must have received all its acks. Prints how long publishers
 * waited. PARTITION_ROUNDS sets the number of rounds per fault (default 1).
 *
 * Needs Linux, root and iproute2; prints a notice and skips otherwise. To run only this test:
 * `PARTITION_ROUNDS=3 deno test -A tests/interop/partition_test.ts`
 */
import assert from "node:assert/strict";
import { silentLog } from "../../src/ports/log.ts";
import { openFileStore } from "../../src/store/mod.ts";
import { systemClock, systemFiles, systemRandom } from "../../src/system/mod.ts";
import { eventually } from "../support/deadline.ts";
import { type Hosts, networkScenario } from "../support/processes/hosts.ts";
import { natsServerPath } from "../support/processes/nats_server.ts";
import { CHANNEL, checkAll, type Failed, PublishingLoad, readAll } from "../support/processes/publishing_load.ts";
import type { Scenario } from "../support/scenario.ts";
import { NAMES, Site } from "../support/processes/site.ts";
import { limitsWith, messagesOf, start, textOf } from "../support/store/store_messages.ts";

const ROUNDS = Number(Deno.env.get("PARTITION_ROUNDS") ?? "1");
/** How long each fault lasts, milliseconds: several elections. */
const FAULT = 6_000;
/** An ack sent before the leader change may be observed this many milliseconds later. */
const NOTICED_LATE = 1_000;
const SYNCHRONOUS = 4;

interface Fault {
  readonly what: string;
  /** Whether another host must lead meanwhile. */
  readonly deposes: boolean;
  /** Injects the fault around the leader, or heals it. */
  change(hosts: Hosts, leader: string, others: readonly string[], broken: boolean): Promise<void>;
}

/** Starts or stops dropping the packets from one host to another. */
function loss(hosts: Hosts, from: string, to: string, lost: boolean): Promise<void> {
  return lost ? hosts.lose(from, to) : hosts.restore(from, to);
}

const faults: readonly Fault[] = [
  {
    what: "the leader is unplugged",
    deposes: true,
    change: (hosts, leader, _others, broken) => hosts.plug(leader, !broken),
  },
  {
    what: "nobody hears the leader",
    deposes: true,
    async change(hosts, leader, others, broken) {
      for (const other of others) await loss(hosts, leader, other, broken);
    },
  },
  {
    what: "the leader hears nobody",
    deposes: true,
    async change(hosts, leader, others, broken) {
      for (const other of others) await loss(hosts, other, leader, broken);
    },
  },
  {
    what: "the leader and one follower do not reach each other",
    deposes: false,
    async change(hosts, leader, [follower], broken) {
      await loss(hosts, leader, follower!, broken);
      await loss(hosts, follower!, leader, broken);
    },
  },
  {
    what: "a follower is unplugged",
    deposes: false,
    change: (hosts, _leader, [follower], broken) => hosts.plug(follower!, !broken),
  },
];

/**
 * Whether a failed publish is expected: the publisher was on the partitioned host, and its library, which never
 * retries, fails over only when pings time out. After `end`, the route between the hosts recovers on TCP's next
 * retransmission, no later than `served`.
 */
function isExplained(failed: Failed, cutOff: string, end: number, served: number): boolean {
  return failed.server === `${cutOff}:4222` && (failed.published < end || failed.ended < served);
}

/** Injects one fault and heals it, with publishers spread over the hosts. Reports their results. */
async function round(site: Site, fault: Fault, name: string): Promise<PublishingLoad> {
  const leader = await site.leader();
  const others = NAMES.filter((other) => other !== leader);
  const clients = await Promise.all(Array.from({ length: SYNCHRONOUS + 1 }, (_, i) => site.client(`${name}-${i}`, i)));
  const load = new PublishingLoad(clients.slice(1), clients[0]!, { name });
  await load.goesOn();
  const begin = performance.now();
  await fault.change(site.hosts, leader, others, true);
  let deposed = Infinity;
  if (fault.deposes) {
    await site.leader(others);
    deposed = Date.now();
  }
  await new Promise((resolve) => setTimeout(resolve, begin + FAULT - performance.now()));
  const [healed, end] = [Date.now(), performance.now()];
  await fault.change(site.hosts, leader, others, false);
  await Promise.all([site.leader(), site.eachHostServes(), load.goesOn()]);
  const served = performance.now();
  const recovery = Math.round(served - end);
  assert.deepEqual(site.acksOn(leader, deposed + NOTICED_LATE, healed), [], "a leader that was cut off acknowledged");
  if (!fault.deposes) assert.equal(await site.leader(), leader, "a leader with a majority must stay");
  const gap = load.gapSince(begin);
  await load.stop();
  // NATS routes are single-hop, so only this host cannot reach the leader, although the others reach both.
  const cutOff = site.hosts.address(fault.deposes ? leader : others[0]!);
  const unexplained = load.failed.filter((failed) => !isExplained(failed, cutOff, end, served));
  console.log(
    `${fault.what}: longest gap in acks ${
      Math.round(gap)
    } ms; every host and publisher was served ${recovery} ms after ` +
      `the end; ${load.acked.size} messages acknowledged, not acknowledged ${
        load.failed.length - unexplained.length
      } ` +
      `of clients of the host that was cut off and ${unexplained.length} others`,
  );
  assert.deepEqual(unexplained.slice(0, 5), [], `begun at ${begin}, ended at ${end}: publishers that reach the leader`);
  for (const client of clients) client.abandon();
  return load;
}

async function breakTheNetwork(fixture: Scenario, external: boolean): Promise<void> {
  const site = await Site.make(fixture, external);
  const acked = new Set<string>();
  for (let i = 0; i < ROUNDS; i++) {
    for (const [j, fault] of faults.entries()) {
      for (const text of (await round(site, fault, `round-${i}-${j}`)).acked) acked.add(text);
    }
  }
  for (const [name, loner] of site.loners) {
    await loner.terminate();
    for (const text of site.acksOn(name)) acked.add(text);
  }
  const stored = checkAll(await readAll(await site.client("reader", 0)), acked);
  console.log(`${acked.size} messages acknowledged, ${stored.length} stored, alike on all hosts`);
  await allAgree(site, stored);
}

/** Stops all nodes, and compares what each has on its disk. */
async function allAgree(site: Site, stored: readonly string[]): Promise<void> {
  await eventually(async () => {
    const pages = await Promise.all(
      [...site.nodes.values()].map((node) =>
        node.fetch<{ last_seq: number }>(`/streaming/channelsz?channel=${CHANNEL}`)
      ),
    );
    return pages.every((page) => page?.last_seq === stored.length) || undefined;
  }, "all nodes to have all messages");
  for (const { process } of site.nodes.values()) await process.terminate();
  const ports = { files: systemFiles(), clock: systemClock(), random: systemRandom(), log: silentLog };
  for (const name of NAMES) {
    const store = openFileStore({ limits: limitsWith({}), directory: `${site.fixture.folder}/store-${name}` }, ports);
    const { messages } = (await start(store)).channels.get(CHANNEL)!.store;
    assert.deepEqual((await messagesOf(messages)).map(textOf), stored, `the messages of ${name}`);
    await store.close();
  }
}

networkScenario(
  import.meta.url,
  "three hosts with a configuration file each go through every fault of their network",
  (fixture) => breakTheNetwork(fixture, false),
);

networkScenario(
  import.meta.url,
  "three hosts with a NATS server of another maker each go through every fault of their network",
  (fixture) => breakTheNetwork(fixture, true),
  { ignore: natsServerPath === undefined },
);
