/**
 * One of three hosts is partitioned for some seconds: packets are lost, but connections stay open. Prints how soon
 * hosts recover, and how long publishers on the leader's host had to wait.
 *
 * Needs Linux, root and iproute2; prints a notice and skips otherwise.
 */
import assert from "node:assert/strict";
import { eventually } from "../support/deadline.ts";
import { networkScenario } from "../support/processes/hosts.ts";
import { NAMES, Site } from "../support/processes/site.ts";

const CUT = 7_000;
/** TCP backoff alone could take as long again as the outage. This also leaves a margin for a busy machine. */
const RECOVERY_TIMEOUT = 3_000;

async function cutOff({ hosts }: Site, name: string, isCut: boolean): Promise<void> {
  for (const other of NAMES.filter((each) => each !== name)) {
    for (const [from, to] of [[name, other], [other, name]] as const) {
      await (isCut ? hosts.lose(from, to) : hosts.restore(from, to));
    }
  }
}

const pause = (duration: number) => new Promise((resolve) => setTimeout(resolve, duration));

networkScenario(import.meta.url, "a follower that was cut off for seconds follows again at once", async (fixture) => {
  const site = await Site.make(fixture, false);
  const leader = await site.leader();
  for (const follower of NAMES.filter((name) => name !== leader)) {
    await cutOff(site, follower, true);
    await pause(CUT);
    const healed = performance.now();
    await cutOff(site, follower, false);
    const { monitorUrl } = site.nodes.get(follower)!;
    await eventually(async () => {
      const { leader: known } = await (await fetch(`${monitorUrl}/streaming/clusterz`)).json();
      return known === leader || undefined;
    }, "the follower");
    const took = Math.round(performance.now() - healed);
    console.log(`${follower} follows again after ${took} ms`);
    assert.ok(took < RECOVERY_TIMEOUT, `${took} ms`);
  }
  assert.equal(await site.leader(), leader);
});

networkScenario(import.meta.url, "two followers that are cut off in turn leave a leader", async (fixture) => {
  const site = await Site.make(fixture, false);
  const leader = await site.leader();
  const followers = NAMES.filter((name) => name !== leader);
  const begun = Date.now();
  for (let i = 0; i < 8; i++) {
    if (i > 0) await cutOff(site, followers[(i + 1) % 2]!, false);
    await cutOff(site, followers[i % 2]!, true);
    await pause(CUT);
  }
  const ended = Date.now();
  const times = site.loners.get(leader)!.lines.flatMap((line) => {
    const time = Number(/^acked (\d+) /.exec(line)?.[1]);
    return time >= begun && time < ended ? [time] : [];
  });
  const gaps = [begun, ...times].map((time, i) => (times[i] ?? ended) - time);
  const unserved = gaps.filter((gap) => gap > 1_000).reduce((sum, gap) => sum + gap, 0);
  console.log(
    `a publisher beside the leader was served for ${ended - begun - unserved} ms of ${ended - begun}, ` +
      `and waited ${Math.max(...gaps)} ms at most`,
  );
  assert.ok(unserved < (ended - begun) / 4, `${unserved} ms without a leader`);
});
