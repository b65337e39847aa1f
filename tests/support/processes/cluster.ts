/** A cluster of real processes for scenarios. The nodes share one external NATS server. */
import { eventually } from "../deadline.ts";
import { natsServerPath, startNatsServer } from "./nats_server.ts";
import type { Scenario } from "../scenario.ts";
import type { LaunchOptions, ServerProcess } from "./server_process.ts";
import { freePorts } from "../ports.ts";

/** The cluster's NATS server: this project's embedded one in a separate process, or nats-server. */
export type Carrier = "embedded" | "real";

/** The carriers that are available on this machine. */
export const carriers: readonly Carrier[] = natsServerPath === undefined ? ["embedded"] : ["embedded", "real"];

/** Long Raft timeouts, for tests that need a stable leader even on a busy machine. */
export const STEADY: string = ["heartbeat", "election", "lease"].map((each) => `raft_${each}_timeout: "10s"`).join(
  ", ",
);

/** The fields of a node's `/streaming/serverz`. */
export interface NodePage {
  readonly role: string;
  readonly node_id: string;
  readonly state: string;
  readonly clients: number;
  readonly total_msgs: number;
}

export class Cluster {
  readonly url: string;
  readonly nodes = new Map<string, ClusterNode>();
  readonly #fixture: Scenario;
  readonly #launch: LaunchOptions;

  private constructor(fixture: Scenario, url: string, launch: LaunchOptions) {
    this.#fixture = fixture;
    this.url = url;
    this.#launch = launch;
  }

  /** Starts the NATS server. {@link start} adds nodes. */
  static async over(fixture: Scenario, carrier: Carrier, launch: LaunchOptions = {}): Promise<Cluster> {
    if (carrier === "real") {
      const nats = await startNatsServer();
      fixture.finally(() => nats.stop());
      return new Cluster(fixture, `nats://127.0.0.1:${nats.port}`, launch);
    }
    // A streaming server with another cluster id provides the embedded NATS server, which any cluster can use.
    const { url } = await fixture.server(["-cid", "carrier"], launch);
    return new Cluster(fixture, url, launch);
  }

  /** Starts a node with the documented command line, or starts it again with the same one. */
  start(id: string, ...args: string[]): ClusterNode {
    const [monitorPort] = freePorts(1);
    const before = this.nodes.get(id);
    const own = before?.ownArguments ?? args;
    const process = this.#fixture.launch([
      ...["-store", "file", "-dir", `store-${id}`, "-clustered", "-nats_server", this.url],
      ...["-cluster_log_path", `log-${id}`, "-a", "127.0.0.1", "-m", String(monitorPort)],
      ...own,
    ], this.#launch);
    const node = new ClusterNode(id, process, `http://127.0.0.1:${monitorPort}`, own);
    this.nodes.set(id, node);
    return node;
  }

  /** Returns the arguments that apply {@link STEADY}. */
  static steady(fixture: Scenario): string[] {
    Deno.writeTextFileSync(`${fixture.folder}/steady.conf`, `streaming { cluster { ${STEADY} } }`);
    return ["-sc", "steady.conf"];
  }

  /** Starts three nodes that are configured as each other's peers. */
  static async ofThree(
    fixture: Scenario,
    carrier: Carrier,
    launch: LaunchOptions = {},
    ...args: string[]
  ): Promise<Cluster> {
    const cluster = await Cluster.over(fixture, carrier, launch);
    for (const id of ["a", "b", "c"]) {
      const peers = ["a", "b", "c"].filter((other) => other !== id).join(",");
      cluster.start(id, "-cluster_node_id", id, "-cluster_peers", peers, ...args);
    }
    // Two nodes can elect a leader while the third is still starting.
    await Promise.all([...cluster.nodes.values()].map((node) => node.read("/streaming/serverz")));
    await cluster.leader();
    return cluster;
  }

  /** Waits until exactly one node is leader and serves clients, and returns it. */
  leader(): Promise<ClusterNode> {
    return eventually(
      async () => {
        const roles = await Promise.all(
          [...this.nodes.values()].map(async (node) => ({ node, role: (await node.page())?.role })),
        );
        const leaders = roles.filter(({ role }) => role === "Leader");
        return leaders.length === 1 && leaders[0]!.node.promoted ? leaders[0]!.node : undefined;
      },
      "a single leader",
    );
  }

  /** Returns the running nodes other than the leader. */
  async followers(): Promise<ClusterNode[]> {
    const leader = await this.leader();
    return [...this.nodes.values()].filter((node) => node !== leader && node.process.running);
  }
}

export class ClusterNode {
  readonly id: string;
  readonly process: ServerProcess;
  readonly monitorUrl: string;
  readonly ownArguments: readonly string[];

  constructor(id: string, process: ServerProcess, monitorUrl: string, ownArguments: readonly string[]) {
    this.id = id;
    this.process = process;
    this.monitorUrl = monitorUrl;
    this.ownArguments = ownArguments;
  }

  /** Whether the node has logged that its promotion to leader is complete. */
  get promoted(): boolean {
    return this.process.isPromoted;
  }

  /** Returns the node's `/streaming/serverz`, or `undefined` if it does not respond. */
  page(): Promise<NodePage | undefined> {
    return this.fetch<NodePage>("/streaming/serverz");
  }

  /** Waits until the node responds with a monitoring page, and returns it as JSON. */
  read<T>(path: string): Promise<T> {
    return eventually(() => this.fetch<T>(path), `a response to ${path} from node ${this.id}`);
  }

  /** Returns a monitoring page as JSON, or `undefined` if the request fails. */
  async fetch<T>(path: string): Promise<T | undefined> {
    if (!this.process.running) return undefined;
    try {
      const response = await fetch(this.monitorUrl + path, { signal: AbortSignal.timeout(2_000) });
      const text = await response.text();
      return response.ok ? JSON.parse(text) as T : undefined;
    } catch {
      return undefined;
    }
  }
}
