/** Three nodes that serve STAN and JetStream clients, each with its own NATS server, and clients of both kinds. */
import { jetstream, type JetStreamClient, type JetStreamManager, jetstreamManager } from "@nats-io/jetstream";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { configuration } from "../../../scripts/cluster.ts";
import { eventually } from "../deadline.ts";
import { freePorts } from "../ports.ts";
import type { Scenario } from "../scenario.ts";
import type { ServerProcess } from "./server_process.ts";

export interface JetStreamHost {
  readonly url: string;
  readonly monitorUrl: string;
  process: ServerProcess;
  /** Restarts the host. */
  restart(): void;
}

export interface JetStreamAccess {
  readonly nc: NatsConnection;
  readonly js: JetStreamClient;
  readonly manager: JetStreamManager;
}

interface ClusterPage {
  readonly node_id: string;
  readonly role: string;
  readonly leader: string;
}

export class JetStreamHosts {
  readonly all: readonly JetStreamHost[];

  constructor(fixture: Scenario, more = "") {
    const free = freePorts(9);
    const ports = [0, 1, 2].map((i) => ({ client: free[i]!, monitor: free[3 + i]!, route: free[6 + i]! }));
    this.all = ports.map(({ client, monitor }, i) => {
      const file = `${fixture.folder}/${i}.conf`;
      Deno.writeTextFileSync(file, `jetstream: enabled\n${more}${configuration(i, ports, fixture.folder)}`);
      const start = () => fixture.launch(["-c", file]);
      return {
        url: `nats://127.0.0.1:${client}`,
        monitorUrl: `http://127.0.0.1:${monitor}`,
        process: start(),
        restart() {
          this.process = start();
        },
      };
    });
  }

  /** Returns the host that is leader and serves clients, once every running host follows it. */
  leader(): Promise<JetStreamHost> {
    return eventually(async () => {
      const running = this.all.filter(({ process }) => process.running);
      const pages = await Promise.all(running.map(clusterPageOf));
      const index = pages.findIndex((page) => page?.role === "Leader");
      if (index < 0 || pages.some((page) => page?.leader !== pages[index]!.node_id)) return undefined;
      return running[index]!.process.isPromoted ? running[index] : undefined;
    }, "a leader");
  }

  /** Connects to a follower. The client fails over to the other hosts. */
  async connect(fixture: Scenario): Promise<JetStreamAccess> {
    const leader = await this.leader();
    const others = this.all.filter((host) => host !== leader && host.process.running);
    const servers = [...others, leader].map(({ url }) => url);
    const nc = await connect({ servers, noRandomize: true, maxReconnectAttempts: -1, reconnectTimeWait: 100 });
    fixture.finally(() => nc.close());
    return { nc, js: jetstream(nc), manager: await jetstreamManager(nc) };
  }
}

function clusterPageOf({ monitorUrl }: JetStreamHost): Promise<ClusterPage | undefined> {
  return fetch(`${monitorUrl}/streaming/clusterz`).then((response) => response.json()).catch(() => undefined);
}
