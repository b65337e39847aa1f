/** Three hosts on a private test network, set up as in production, with a publisher on each. */
import { fileURLToPath } from "node:url";
import { ClusterNode } from "./cluster.ts";
import { eventually } from "../deadline.ts";
import { Hosts } from "./hosts.ts";
import { natsServerPath } from "./nats_server.ts";
import { CHANNEL } from "./publishing_load.ts";
import type { Scenario } from "../scenario.ts";
import { serverCommand, type ServerProcess, sourceCommand } from "./server_process.ts";
import type { StanClient } from "../stan/stan_client.ts";

export const NAMES = ["a", "b", "c"];

/** Three hosts with a server each, and a publisher beside each server. */
export class Site {
  readonly nodes = new Map<string, ClusterNode>();
  readonly loners = new Map<string, ServerProcess>();

  constructor(readonly fixture: Scenario, readonly hosts: Hosts) {}

  static async make(fixture: Scenario, external: boolean): Promise<Site> {
    const hosts = await Hosts.make(NAMES);
    const site = new Site(fixture, hosts);
    if (external) await Promise.all(NAMES.map((name) => site.#startNats(name)));
    for (const name of NAMES) site.#startNode(name, external);
    await site.leader();
    for (const name of NAMES) site.#startLoner(name);
    await site.eachHostServes();
    return site;
  }

  #file(name: string, text: string): string {
    const path = `${this.fixture.folder}/${name}`;
    Deno.writeTextFileSync(path, text);
    return path;
  }

  /** Returns the settings for client connections and for routes to the other hosts. */
  #natsSettings(name: string): string {
    const routes = NAMES.filter((other) => other !== name).map((other) => `"nats://${this.hosts.address(other)}:6222"`);
    return `port: 4222\ncluster { name: site, listen: "0.0.0.0:6222", routes: [${routes.join(", ")}] }\n`;
  }

  async #startNats(name: string): Promise<void> {
    const file = this.#file(`nats-${name}.conf`, this.#natsSettings(name));
    const command = this.hosts.command(name, [natsServerPath!]);
    await this.fixture.launch(["-c", file], { command }).line(/Server is ready$/);
  }

  #startNode(name: string, external: boolean): void {
    const peers = NAMES.filter((other) => other !== name).map((other) => `"${other}"`);
    const file = this.#file(
      `${name}.conf`,
      `${external ? "" : this.#natsSettings(name)}http: 8222
streaming {
  id: test-cluster
  store: file
  dir: "store-${name}"
  ${external ? 'nats_server_url: "nats://127.0.0.1:4222"' : ""}
  cluster { node_id: "${name}", peers: [${peers.join(", ")}], log_path: "log-${name}" }
}
`,
    );
    const process = this.fixture.launch(["-c", file], { command: this.hosts.command(name, serverCommand()) });
    this.nodes.set(name, new ClusterNode(name, process, `http://${this.hosts.address(name)}:8222`, []));
  }

  #startLoner(name: string): void {
    const script = fileURLToPath(new URL("lone_publisher.ts", import.meta.url));
    const runScript = [...sourceCommand().slice(0, -1), script, "nats://127.0.0.1:4222", `alone-${name}`, CHANNEL];
    this.loners.set(name, this.fixture.launch([], { command: this.hosts.command(name, runScript) }));
  }

  /** Waits until exactly one host of `among` is leader and has completed its promotion, and returns it. */
  leader(among: readonly string[] = NAMES): Promise<string> {
    return eventually(async () => {
      const roles = await Promise.all(among.map(async (name) => (await this.nodes.get(name)!.page())?.role));
      const leading = among.filter((name, i) => roles[i] === "Leader" && this.nodes.get(name)!.promoted);
      return leading.length === 1 ? leading[0] : undefined;
    }, `a single leader among ${among}`);
  }

  /** Resolves when a message that is published from now on has been acknowledged on each host. */
  async eachHostServes(): Promise<void> {
    const acks = [...this.loners.values()].map(async (loner) => {
      // The first ack may be for a message published before this call.
      const { index } = await nextAck(loner, loner.lines.length);
      await nextAck(loner, index + 1);
    });
    await Promise.all(acks);
  }

  /** Connects a client from outside the hosts. It prefers one host and can fail over to all. */
  client(id: string, preferred: number): Promise<StanClient> {
    const servers = NAMES.map((_, i) => `nats://${this.hosts.address(NAMES[(i + preferred) % NAMES.length]!)}:4222`);
    return this.fixture.client(servers[0]!, id, {
      servers,
      noRandomize: true,
      ackTimeout: 4_000,
      pingInterval: 1_000,
      maxPingOut: 1,
      reconnectTimeWait: 100,
      maxReconnectAttempts: -1,
    });
  }

  /** Returns the texts that a host's local publisher got acknowledged between two wall-clock times. */
  acksOn(name: string, from = 0, to = Infinity): string[] {
    return this.loners.get(name)!.lines.flatMap((line) => {
      const [, time, text] = /^acked (\d+) (.*)$/.exec(line) ?? [];
      return text !== undefined && Number(time) >= from && Number(time) < to ? [text] : [];
    });
  }
}

async function nextAck(loner: ServerProcess, from: number): Promise<{ index: number }> {
  await loner.line(/^acked /, { from });
  return { index: loner.lines.findIndex((line, i) => i >= from && line.startsWith("acked ")) };
}
