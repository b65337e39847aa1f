/** One server or a cluster of three, of this project or of nats-server, and the measurement of their work. */
import { configuration } from "../../../scripts/cluster.ts";
import { limited, removeGroupOf } from "../../support/processes/control_group.ts";
import { eventually } from "../../support/deadline.ts";
import { freePorts } from "../../support/ports.ts";
import type { Scenario } from "../../support/scenario.ts";
import { serverCommand, type ServerProcess } from "../../support/processes/server_process.ts";
import { Client } from "./client.ts";
import type { ProbeTarget } from "./stall_probe.ts";
import { anonymousMemory, cpuTime, diskUsage, MB } from "./usage.ts";

export interface Product {
  readonly name: string;
  readonly command: readonly string[];
  readonly isOwn: boolean;
  /** Further settings of its `jetstream` block. */
  readonly jetStream?: string;
}

export const THIS_SERVER: Product = { name: "this server", command: serverCommand(), isOwn: true };

export class Node {
  process!: ServerProcess;

  constructor(
    readonly fixture: Scenario,
    readonly product: Product,
    readonly port: number,
    readonly monitorPort: number,
    /** Holds everything that the node stores. Its configuration is in `<folder>.conf`. */
    readonly folder: string,
  ) {}

  /** `limit`: a memory limit in MB, which the kernel enforces. */
  async start(limit?: number): Promise<void> {
    const { command } = this.product;
    const launch = limit === undefined
      ? { command }
      : { command: limited(command, limit * MB), env: { DENO_USE_CGROUPS: "1" } };
    const { pid } = this.process = this.fixture.launch(["-c", `${this.folder}.conf`], launch);
    if (limit !== undefined) this.fixture.finally(() => removeGroupOf(pid));
    await this.process.line(/Listening for client connections/);
  }

  /** Kills the node, deletes its data and starts it again. */
  async restartEmpty(limit?: number): Promise<void> {
    await this.process.kill();
    await Deno.remove(this.folder, { recursive: true });
    await this.start(limit);
  }

  /** Returns a monitoring page, or `undefined` if the node does not serve it yet. */
  page<T>(path: string): Promise<T | undefined> {
    return fetch(`http://127.0.0.1:${this.monitorPort}${path}`).then((reply) => reply.json()).catch(() => undefined);
  }

  get memory(): number {
    return anonymousMemory(this.process.pid);
  }

  get disk(): number {
    return diskUsage(this.folder);
  }
}

/** Both in milliseconds of CPU time. */
export interface Cost {
  /** Of all nodes together. */
  readonly cpu: number;
  /** The longest that any node kept another client waiting. */
  readonly stall: number;
}

export class Deployment {
  readonly nodes: readonly Node[];

  private constructor(readonly fixture: Scenario, readonly product: Product, count: number) {
    const ports = Array.from({ length: count }, () => {
      const [client, monitor, route] = freePorts(3) as [number, number, number];
      return { client, monitor, route };
    });
    this.nodes = ports.map(({ client, monitor, route }, i) => {
      const folder = `${fixture.folder}/${"abc"[i]}`;
      const routes = ports.map(({ route }) => `"nats://127.0.0.1:${route}"`);
      const jetStream = `jetstream { store_dir: "${folder}"\n${product.jetStream ?? ""} }`;
      const standalone = `listen: 127.0.0.1:${client}\nhttp: 127.0.0.1:${monitor}\n${jetStream}\n`;
      const clustered = product.isOwn
        ? `jetstream: enabled\n${configuration(i, ports, fixture.folder)}`
        : `${standalone}server_name: n${i}\ncluster { name: local, listen: "127.0.0.1:${route}", routes: [${routes}] }`;
      Deno.writeTextFileSync(`${folder}.conf`, count === 1 ? standalone : clustered);
      return new Node(fixture, product, client, monitor, folder);
    });
  }

  static async start(fixture: Scenario, product: Product, count: number, limit?: number): Promise<Deployment> {
    const deployment = new Deployment(fixture, product, count);
    await Promise.all(deployment.nodes.map((node) => node.start(limit)));
    return deployment;
  }

  /** Waits until JetStream is available. */
  async connect({ port }: Node = this.nodes[0]!): Promise<Client> {
    const client = await Client.connect(port, this.nodes.length);
    this.fixture.finally(() => client.connection.close());
    await eventually(() => client.api("STREAM.NAMES", {}, 1_000).catch(() => undefined), "the start of JetStream");
    return client;
  }

  get cpu(): number {
    return this.nodes.reduce((sum, { process }) => sum + cpuTime(process.pid), 0);
  }

  /** Of the largest node, in MB. */
  get memory(): number {
    return Math.max(...this.nodes.map(({ memory }) => memory));
  }

  /** Of the largest node, in MB. */
  get disk(): number {
    return Math.max(...this.nodes.map(({ disk }) => disk));
  }

  /** Returns the CPU time of `work` alone, for work that is so short that a probe's pings would distort it. */
  async cpuOf(work: () => Promise<unknown>): Promise<number> {
    const before = this.cpu;
    await work();
    return this.cpu - before;
  }

  async costOf(work: () => Promise<unknown>): Promise<Cost> {
    const isSingleThreaded = this.product.isOwn;
    const stops = await Promise.all(
      this.nodes.map(({ port, process: { pid } }) => startProbe({ port, pid, isSingleThreaded })),
    );
    let cpu: number;
    let stalls: number[];
    try {
      cpu = await this.cpuOf(work);
    } finally {
      stalls = await Promise.all(stops.map((stop) => stop()));
    }
    return { cpu, stall: Math.max(...stalls) };
  }
}

/** Returns a function that stops the probe and returns the longest stall, or NaN if the probe has failed. */
async function startProbe(target: ProbeTarget): Promise<() => Promise<number>> {
  const worker = new Worker(new URL("stall_probe.ts", import.meta.url), { type: "module" });
  const failure = Promise.withResolvers<number>();
  worker.onerror = (event) => {
    event.preventDefault();
    failure.resolve(NaN);
  };
  const ask = (message: ProbeTarget | "stop") => {
    const reply = new Promise<number>((resolve) => worker.onmessage = ({ data }) => resolve(data));
    worker.postMessage(message);
    return Promise.race([reply, failure.promise]);
  };
  await ask(target);
  return () => ask("stop").finally(() => worker.terminate());
}
