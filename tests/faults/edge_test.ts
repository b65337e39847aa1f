/**
 * The edge profile: a cluster of small hosts on slow lines goes through outages while four client libraries use each
 * node. Prints how long they take to resume. An MQTT client's pauses before it connects again are shown apart.
 */
import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import { eventually } from "../support/deadline.ts";
import { networkScenario } from "../support/processes/hosts.ts";
import { LIBRARIES, Traffic } from "./edge_clients.ts";
import { canMakeEdgeSite, EdgeSite, NAMES } from "./edge_site.ts";

/** In milliseconds. This is longer than a STAN client waits for replies to its pings. */
const OUTAGE = 25_000;

const seconds = (millis: number) => (millis / 1_000).toFixed(1);

/** Waits until the client has sent and received a new message, and returns its figures. */
async function resume(site: EdgeSite, client: Traffic, event: string): Promise<string> {
  const { name, sent, accepted, ownDelay, acked: { size: ackCount } } = client;
  const began = performance.now();
  const waited = () => seconds(performance.now() - began - (client.ownDelay - ownDelay));
  let connack: string | undefined, firstAck: string | undefined;
  await eventually(() => {
    assert.equal(client.failure, undefined, `${name} has given up: ${client.failure}`);
    if (client.accepted > accepted) connack ??= waited();
    if (client.acked.size > ackCount) firstAck ??= waited();
    return site.leaders.length > 0 && client.hasPassed(sent) || undefined;
  }, `${event}: a message of ${name}`);
  const pauses = client.ownDelay > ownDelay ? ` (+${seconds(client.ownDelay - ownDelay)} of its own)` : "";
  return `${name} ${connack ?? "-"}/${firstAck}/${waited()}${pauses}`;
}

function promotionsOf({ fixture }: EdgeSite): number {
  return fixture.servers.flatMap(({ lines }) => lines).filter((line) => /finished leader promotion/.test(line)).length;
}

/** Waits for a leader, and then for each client. */
async function allResume(site: EdgeSite, clients: readonly Traffic[], event: string): Promise<void> {
  const began = performance.now();
  const election = `${await site.leader()} leads after ${seconds(performance.now() - began)} s`;
  const promotions = promotionsOf(site);
  const waits = await Promise.all(clients.map((client) => resume(site, client, event)));
  const again = promotionsOf(site) > promotions ? ", AND IS REPLACED before all clients have resumed" : "";
  console.log(`${event}: ${election}${again}; seconds to CONNACK/the first ack/a new delivery: ${waits.join(", ")}`);
}

networkScenario(
  import.meta.url,
  "clients of an edge cluster resume by themselves and lose nothing",
  async (fixture) => {
    const site = await EdgeSite.make(fixture);
    const allVote = async () => site.admin(await site.leader(), "doctor", "--wait", "2m");
    await allVote();
    const clients: Traffic[] = [];
    for (const [library, start] of Object.entries(LIBRARIES)) {
      const own = NAMES.map((host) => new Traffic(`${library}-${host}`, host));
      await Promise.all(own.map((traffic) => start(fixture, site.hosts.address(traffic.host), traffic)));
      clients.push(...own);
    }
    const beside = (absent: string) => clients.filter(({ host }) => host !== absent);
    await allResume(site, clients, "formed");

    const killed = await site.leader();
    await site.stop(killed, "SIGKILL");
    await allResume(site, beside(killed), "leader killed");
    site.start(killed);
    await allVote();
    await site.admin(killed, "cluster", "transfer", killed);
    await allResume(site, clients, "the restarted node leads");

    const pairs = NAMES.flatMap((from) => NAMES.filter((to) => to !== from).map((to) => [from, to] as const));
    for (const pair of pairs) await site.hosts.lose(...pair);
    await pause(OUTAGE);
    assert.deepEqual(site.leaders, []);
    for (const pair of pairs) await site.hosts.restore(...pair);
    await allResume(site, clients, "quorum regained");

    const replaced = await site.leader();
    await site.stop(replaced, "SIGTERM");
    await allResume(site, beside(replaced), "leader stopped");
    site.wipe(replaced);
    site.start(replaced);
    await allVote();
    await site.admin(replaced, "cluster", "transfer", replaced);
    await allResume(site, clients, "the replaced node leads");

    await Promise.all(clients.map(({ name, acked, received }) => {
      const promised = new Set(acked);
      return eventually(
        () => promised.isSubsetOf(received) || undefined,
        `the delivery of all that ${name} has published`,
      );
    }));
    console.log(
      `${clients.reduce((sum, { acked }) => sum + acked.size, 0)} acknowledged, ${promotionsOf(site)} leaders`,
    );
  },
  { ignore: !canMakeEdgeSite },
);
