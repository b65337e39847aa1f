/**
 * Hosts on a private test network: Linux network namespaces joined by one bridge, on which the test has an address too.
 * No packet leaves the network, and it disappears with the test's process.
 */
import { type Scenario, scenario } from "../scenario.ts";
import { singleTestArguments } from "../own_process.ts";
import { reportSkip } from "../skips.ts";

const INSIDE = "TEST_NETWORK";

/**
 * Resumes the disks that an interrupted test has stalled. A process that is blocked on one cannot be killed, even by
 * SIGKILL, so this must run outside the namespaces.
 */
const GUARD = `trap 'grep ^/dev/loop /proc/$!/mounts | while read -r _ folder _; do ` +
  `nsenter -m -t $! fsfreeze -u "$folder"; done' INT TERM; "$@" & wait $!`;

/** Private network, pid and mount namespaces, which end with their first process. The mounts hold the hosts' names. */
const ISOLATED = [
  ...["sh", "-c", GUARD, "sh"],
  ...["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"],
];
const PREPARED = "mkdir -p /run/netns && mount -t tmpfs tmpfs /run/netns && ip link set lo up && " +
  'ip link add hub type bridge && exec "$@"';

/** Whether this user can create networks on this machine. Prints what is missing. */
function isPossible(): boolean {
  let reason: string;
  try {
    const [program, ...args] = [...ISOLATED, "sh", "-c", PREPARED, "sh", "ip", "netns", "add", "probe"];
    const { success, stderr } = new Deno.Command(program!, { args }).outputSync();
    if (success) return true;
    reason = new TextDecoder().decode(stderr).trim();
  } catch (error) {
    reason = String(error);
  }
  reportSkip(
    `no networks of the test's own can be made here (Linux, root and iproute2 are needed): ${reason}`,
  );
  return false;
}

const inside = Deno.env.get(INSIDE) !== undefined;
const possible = inside || isPossible();

/** Declares a scenario of `file` that reruns itself in a separate process, on a private network. */
export function networkScenario(
  file: string,
  name: string,
  run: (fixture: Scenario) => Promise<void>,
  { ignore = false } = {},
): void {
  if (inside) return scenario(name, run);
  Deno.test({
    name,
    ignore: ignore || !possible,
    fn: async () => {
      const again = singleTestArguments(file, name);
      const [program, ...args] = [...ISOLATED, "sh", "-c", PREPARED, "sh", Deno.execPath(), ...again];
      const child = new Deno.Command(program!, { args, env: { [INSIDE]: "1" }, stdin: "null" }).spawn();
      const { success } = await child.status;
      if (!success) throw new Error("failed on its own network, see above");
    },
  });
}

/** The hosts. Create them only once per network. */
export class Hosts {
  readonly #names: readonly string[];

  private constructor(names: readonly string[]) {
    this.#names = names;
  }

  /** With `hasCables`, the caller has connected a device `port-<name>` to a device `host-<name>` for each host. */
  static async make(names: readonly string[], hasCables = false): Promise<Hosts> {
    const hosts = new Hosts(names);
    await ip("addr", "add", "10.9.0.254/24", "dev", "hub");
    await ip("link", "set", "hub", "up");
    for (const name of names) {
      await ip("netns", "add", name);
      if (hasCables) await ip("link", "set", `host-${name}`, "netns", name, "name", "eth0");
      else await ip("link", "add", `port-${name}`, "type", "veth", "peer", "name", "eth0", "netns", name);
      await ip("link", "set", `port-${name}`, "master", "hub", "up");
      await ip("-n", name, "addr", "add", `${hosts.address(name)}/24`, "dev", "eth0");
      await ip("-n", name, "link", "set", "eth0", "up");
      await ip("-n", name, "link", "set", "lo", "up");
    }
    return hosts;
  }

  address(name: string): string {
    return `10.9.0.${this.#names.indexOf(name) + 1}`;
  }

  /** A command that runs on a host. `ip netns exec` would hide its cgroup's limits from it. */
  command(name: string, command: readonly string[]): string[] {
    return ["nsenter", `--net=/run/netns/${name}`, ...command];
  }

  /** Pulls the host's cable, or plugs it in again. */
  async plug(name: string, plugged: boolean): Promise<void> {
    await ip("link", "set", `port-${name}`, plugged ? "up" : "down");
  }

  /** From now on, packets from `from` to `to` are dropped silently. */
  async lose(from: string, to: string): Promise<void> {
    // No interface has this MAC address.
    const nobody = "02:00:00:00:00:99";
    await ip("-n", from, "neigh", "replace", this.address(to), "lladdr", nobody, "nud", "permanent", "dev", "eth0");
  }

  /** Undoes {@link lose}. */
  async restore(from: string, to: string): Promise<void> {
    await ip("-n", from, "neigh", "del", this.address(to), "dev", "eth0");
  }
}

async function ip(...args: string[]): Promise<void> {
  const { success, stderr } = await new Deno.Command("ip", { args, stdin: "null" }).output();
  if (!success) throw new Error(`ip ${args.join(" ")}: ${new TextDecoder().decode(stderr)}`);
}
