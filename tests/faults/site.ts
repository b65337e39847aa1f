/** Three hosts with one server each, whose network, disks and clocks a test can break. */
import { ClusterNode } from "../support/processes/cluster.ts";
import { eventually } from "../support/deadline.ts";
import { Hosts } from "../support/processes/hosts.ts";
import type { Scenario } from "../support/scenario.ts";
import { serverCommand } from "../support/processes/server_process.ts";
import type { StanClient } from "../support/stan/stan_client.ts";
import { HostClock } from "./host_clock.ts";
import { HostDisk } from "./host_disk.ts";

const NAMES = ["a", "b", "c"] as const;

export interface SiteOptions {
  /** Settings of `streaming`. */
  readonly settings?: string;
  /** Whether clocks can be offset. This slows down every clock read. */
  readonly clocks?: boolean;
  readonly jetstream?: boolean;
  /** In bytes. Disks of a given size cannot be stalled. */
  readonly diskSize?: number;
}

export class Site {
  readonly disks = new Map<string, HostDisk>();
  readonly clocks = new Map<string, HostClock>();
  readonly #nodes = new Map<string, ClusterNode>();
  readonly #fixture: Scenario;
  readonly hosts: Hosts;

  private constructor(fixture: Scenario, hosts: Hosts) {
    this.#fixture = fixture;
    this.hosts = hosts;
  }

  static async make(fixture: Scenario, options: SiteOptions = {}): Promise<Site> {
    const site = new Site(fixture, await Hosts.make(NAMES));
    for (const name of NAMES) {
      const [folder, { diskSize }] = [`${fixture.folder}/${name}`, options];
      const disk = await (diskSize === undefined ? HostDisk.make(folder) : HostDisk.inMemory(folder, diskSize));
      site.disks.set(name, disk);
      const { process } = site.#start(name, options);
      fixture.finally(async () => {
        await disk.respond();
        // A failing test prints these lines.
        process.lines.push(...Deno.readTextFileSync(`${disk.folder}/server.log`).trimEnd().split("\n"));
        await disk.remove();
      });
    }
    await site.leader();
    return site;
  }

  /** All of a server's files, including its log, are on its disk. */
  #start(name: string, { settings = "", clocks = false, jetstream = false }: SiteOptions): ClusterNode {
    const { folder } = this.#fixture;
    const others = NAMES.filter((other) => other !== name);
    const routes = others.map((other) => `"nats://${this.hosts.address(other)}:6222"`);
    const file = `${folder}/${name}.conf`;
    Deno.writeTextFileSync(
      file,
      `port: 4222
http: 8222
${jetstream ? "jetstream {}" : ""}
log_file: "${name}/server.log"
cluster { name: site, listen: "0.0.0.0:6222", routes: [${routes.join(", ")}] }
streaming {
  id: test-cluster
  store: file
  dir: "${name}/store"
  cluster { node_id: "${name}", peers: [${others.map((other) => `"${other}"`).join(", ")}], log_path: "${name}/log" }
  ${settings}
}
`,
    );
    let command: readonly string[] = serverCommand();
    if (clocks) {
      const clock = new HostClock(`${folder}/${name}.time`);
      this.clocks.set(name, clock);
      command = [...clock.command, ...command];
    }
    const process = this.#fixture.launch(["-c", file], { command: this.hosts.command(name, command) });
    const node = new ClusterNode(name, process, `http://${this.hosts.address(name)}:8222`, []);
    this.#nodes.set(name, node);
    return node;
  }

  /** Waits for exactly one leader, and returns it and the other hosts. */
  leader(): Promise<{ leader: string; others: [string, string] }> {
    return eventually(async () => {
      const roles = await Promise.all(NAMES.map(async (name) => (await this.#nodes.get(name)!.page())?.role));
      const [leader, ...more] = NAMES.filter((_name, i) => roles[i] === "Leader");
      if (leader === undefined || more.length > 0) return undefined;
      return { leader, others: NAMES.filter((name) => name !== leader) as [string, string] };
    }, "a single leader");
  }

  /** Connects a client to this host only. */
  client(id: string, host: string): Promise<StanClient> {
    const url = `nats://${this.hosts.address(host)}:4222`;
    return this.#fixture.client(url, id, { maxReconnectAttempts: -1, reconnectTimeWait: 100 });
  }

  page<T>(host: string, path: string): Promise<T | undefined> {
    return this.#nodes.get(host)!.fetch<T>(path);
  }

  async metrics(host: string): Promise<string> {
    return await (await fetch(`http://${this.hosts.address(host)}:8222/metrics`)).text();
  }

  /** Returns a channel's message count once it is equal on all hosts. */
  messagesOf(channel: string): Promise<number> {
    return eventually(async () => {
      const pages = await Promise.all(
        NAMES.map((name) => this.page<{ msgs: number }>(name, `/streaming/channelsz?channel=${channel}`)),
      );
      return pages.every((page) => page?.msgs === pages[0]?.msgs) ? pages[0]?.msgs : undefined;
    }, "equal hosts");
  }
}

export function pause(millis: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, millis));
}
