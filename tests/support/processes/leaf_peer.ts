/** One side of a leaf connection between this server and a nats-server. */
import { jetstreamManager, type StreamConfig } from "@nats-io/jetstream";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { eventually } from "../deadline.ts";
import { freePort } from "../ports.ts";
import type { Scenario } from "../scenario.ts";
import { startNatsServer } from "./nats_server.ts";

/** A server that can be killed and started again on its store. */
export class Peer {
  #stop: (isClean?: boolean) => Promise<unknown> = () => Promise.resolve();
  connection!: NatsConnection;

  /** Without a `path` it is this server. */
  constructor(readonly fixture: Scenario, readonly name: string, readonly leaves: string, readonly path?: string) {
    fixture.finally(() => this.kill());
  }

  async start(): Promise<this> {
    const { fixture, name, leaves, path } = this;
    const config = `server_name: ${name}\njetstream { store_dir: "${fixture.folder}/${name}", domain: ${name} }\n` +
      `leafnodes { ${leaves} }\n`;
    const port = freePort();
    if (path === undefined) {
      await Deno.writeTextFile(`${fixture.folder}/${name}.conf`, `listen: "127.0.0.1:${port}"\n${config}`);
      const server = await fixture.launch(["-c", `${name}.conf`]).ready();
      this.#stop = (isClean) => isClean ? server.terminate() : server.kill();
    } else {
      const server = await startNatsServer({ path, config, port });
      // nats-server does not sync its store by default, so it is stopped cleanly.
      this.#stop = () => server.stop("SIGTERM");
    }
    this.connection = await connect({ servers: `nats://127.0.0.1:${port}` });
    return this;
  }

  async kill(isClean = false): Promise<void> {
    await this.connection?.close();
    await this.#stop(isClean);
  }

  async add(config: Partial<StreamConfig> & { name: string }): Promise<void> {
    await (await jetstreamManager(this.connection)).streams.add(config);
  }

  async until(stream: string, field: "messages" | "consumer_count", count: number): Promise<void> {
    const { streams } = await jetstreamManager(this.connection);
    const isReached = async () => (await streams.info(stream)).state[field] === count || undefined;
    await eventually(isReached, `${field} = ${count} in ${stream}`);
  }
}

/** Whether the nats-server at `path` is release 2.`minor` or later. Durable sourcing came with 2.14. */
export function isAtLeast(path: string, minor: number): boolean {
  const version = new TextDecoder().decode(new Deno.Command(path, { args: ["-v"] }).outputSync().stdout);
  return Number(/v2\.(\d+)/.exec(version)?.[1]) >= minor;
}
