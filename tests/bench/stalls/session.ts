/** The clients of the stall benchmark, one for each protocol. */
import { createInbox } from "@nats-io/transport-node";
import { type AdminCommand, adminSubject } from "../../../src/protocol/administration.ts";
import { deadline, TEST_TIMEOUT } from "../../support/deadline.ts";
import { RawNatsClient } from "../../support/nats/raw_nats_client.ts";
import { StanClient, type StanSubscription } from "../../support/stan/stan_client.ts";
import { type Client, Refused } from "../growth/client.ts";
import type { Deployment, Node } from "../growth/deployment.ts";

/** The STAN channel that has the durable. */
export const CHANNEL = "orders";
const HOUR = 3_600_000;

export class Session {
  /** Plain NATS connections that a state has opened. */
  readonly connections: RawNatsClient[] = [];
  /** The reply subject of the last message that consumer `worker0` has delivered. */
  lastDelivery = "";
  stan!: StanClient;
  durable!: StanSubscription;

  /** `node` is the leader, and the clients are connected to it. */
  private constructor(readonly servers: Deployment, readonly node: Node, readonly client: Client) {}

  static async open(servers: Deployment): Promise<Session> {
    await servers.connect();
    const roles = await Promise.all(servers.nodes.map((node) => node.page<{ role?: string }>("/streaming/serverz")));
    const node = servers.nodes[Math.max(0, roles.findIndex((page) => page?.role === "Leader"))]!;
    const session = new Session(servers, node, await servers.connect(node));
    await session.resumeDurable();
    servers.fixture.finally(() => session.stan.abandon());
    return session;
  }

  get follower(): Node | undefined {
    return this.servers.nodes.findLast((node) => node !== this.node);
  }

  async resumeDurable(): Promise<void> {
    this.stan = await StanClient.connect(`nats://127.0.0.1:${this.node.port}`, "reader", { stanMaxPingOut: 100 });
    const options = { durable: "d", manualAcks: true, maxInFlight: 1_000_000, ackWaitMillis: HOUR };
    this.durable = await this.stan.subscribe(CHANNEL, options);
  }

  async addConnection(subjects: readonly string[]): Promise<void> {
    const connection = await RawNatsClient.connect(this.node.port);
    this.connections.push(connection);
    await connection.ask(`CONNECT {"verbose":false}\r\n${subjects.map((each, i) => `SUB ${each} ${i}\r\n`).join("")}`);
  }

  async page(path: string, node = this.node): Promise<void> {
    const response = await fetch(`http://127.0.0.1:${node.monitorPort}${path}`);
    await response.body!.pipeTo(new WritableStream());
    if (!response.ok) throw new Refused(`${path} has status ${response.status}`);
  }

  /** Reads all parts of the reply. */
  async admin(command: AdminCommand, request: object = {}): Promise<void> {
    const { connection } = this.client;
    const replies = connection.subscribe(createInbox(), { timeout: TEST_TIMEOUT });
    connection.publish(adminSubject("test-cluster", command), JSON.stringify(request), { reply: replies.getSubject() });
    for await (const reply of replies) {
      const { more, error, gone } = JSON.parse(reply.string().split("\n", 1)[0]!);
      if (error !== undefined || gone === true) throw new Refused(error ?? "gone");
      if (more !== true) return;
    }
  }

  /** Reads the whole archive. */
  async backUp(stream: string): Promise<void> {
    const chunks = this.client.connection.subscribe(createInbox());
    await this.client.api(`STREAM.SNAPSHOT.${stream}`, { deliver_subject: chunks.getSubject() });
    const read = async () => {
      for await (const chunk of chunks) {
        if (chunk.data.length === 0) return;
        chunk.respond();
      }
    };
    await deadline(read(), () => new Error("the backup does not end"));
  }

  /** Changes consumer `worker0`. */
  async updateConsumer(changes: object): Promise<void> {
    const { config } = await this.client.api<{ config: object }>("CONSUMER.INFO.S.worker0");
    await this.client.createConsumer("S", "worker0", { ...config, ...changes });
  }
}
