/** The faults of the streams simulation. Each one heals before the next begins. */
import type { Site } from "./site.ts";
import { processOf, siteOf } from "./site_net.ts";

const STANDALONE_FAULTS = ["stop", "kill", "power loss"] as const;
const CLUSTER_FAULTS = [...STANDALONE_FAULTS, "isolation", "partition", "pause", "power loss of all nodes"] as const;

/** Strikes the site's leader, waits, and heals. */
export async function injectFault(site: Site): Promise<void> {
  const { environment: { random, net, note, sleep }, isClustered } = site;
  const leader = site.leader!;
  // A slow disk leaves more work unfinished when the fault strikes.
  if (random.chance(0.4)) {
    note(`FAULT: slow disks at ${site.name}`);
    for (const process of site.processes.values()) process.syncDelay = random.between(10, 120);
    await sleep(random.between(50, 500));
  }
  const fault = random.pick(isClustered ? CLUSTER_FAULTS : STANDALONE_FAULTS);
  note(`FAULT: ${fault}, ${leader.name}`);
  switch (fault) {
    case "stop":
      await leader.stop();
      break;
    case "kill":
    case "power loss":
      if (random.chance(0.6)) {
        leader.crashAtDiskCall(random.between(1, 12), fault === "power loss");
        for (let i = 0; i < 100 && leader.isAlive; i++) await sleep(5);
      }
      leader.crash(fault === "power loss");
      note(`FAULT: ${leader.name} is gone`);
      break;
    case "power loss of all nodes":
      for (const process of site.processes.values()) process.crash(true);
      break;
    case "pause":
      leader.clock.freeze();
      break;
    case "isolation":
    case "partition":
      // A partition separates the leader from its peers, but not from clients.
      net.isCut = (from, to) => {
        if ((processOf(from) === leader.name) === (processOf(to) === leader.name)) return false;
        const isPeer = (bus: string) => siteOf(bus) === site.name && !bus.includes("/client/");
        return fault === "isolation" || (isPeer(from) && isPeer(to));
      };
  }
  await sleep(random.between(10, 2_000));
  net.isCut = () => false;
  leader.clock.thaw();
  for (const process of site.processes.values()) process.syncDelay = 0;
  site.restart();
  note("FAULT: healed");
}

/** Disconnects the edge from the hub, briefly or for longer than the heartbeat timeout of a mirror, or drops messages. */
export async function cutLink({ environment: { random, net, note, sleep } }: Site): Promise<void> {
  const isLossy = random.chance(0.5);
  note(`FAULT: the link between the sites is ${isLossy ? "lossy" : "down"}`);
  const losses = random.fork();
  if (isLossy) net.loses = (from, to) => siteOf(from) !== siteOf(to) && losses.chance(0.15);
  else net.isCut = (from, to) => siteOf(from) !== siteOf(to);
  await sleep(random.chance(0.15) ? 16_000 : random.between(10, 2_000));
  net.isCut = net.loses = () => false;
  note("FAULT: healed");
}
