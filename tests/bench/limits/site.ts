/** Servers under a memory limit that the kernel enforces, and raw connections to them. */
import { connect, type NatsConnection, wsconnect } from "@nats-io/transport-node";
import { WebSocket as NodeWebSocket } from "../../../src/system/network/web_socket_driver.ts";
import { authority, certificatePath } from "../../support/certificates.ts";
import { freePorts } from "../../support/ports.ts";
import { limited, removeGroupOf } from "../../support/processes/control_group.ts";
import { serverCommand, type ServerProcess } from "../../support/processes/server_process.ts";
import { Scenario } from "../../support/scenario.ts";
import { anonymousMemory, MB, sleep } from "../growth/usage.ts";

export interface Deployment {
  readonly nodes: 1 | 3;
  readonly megabytes: number;
  readonly isSecure: boolean;
  /** Whether it has the {@link ACCOUNTS} and a WebSocket port. A client without a login is in the first account. */
  readonly hasAccounts?: boolean;
}

export const PATIENCE = 180_000;
export const ACCOUNTS = ["a", "b", "c"] as const;
const [CLIENT, MQTT, MONITOR, ROUTE, WEB_SOCKET, PORTS] = [0, 1, 2, 3, 4, 5];

export class Site {
  /** The most anonymous memory of any process, in MB. */
  peak = 0;
  /** What the benchmark is doing, for the report of a failure. */
  stage = "starting";
  /** Rejects when a process ends that was not killed here. */
  readonly failed: Promise<never>;
  nats!: NatsConnection;
  readonly #fail: (error: Error) => void;
  readonly #scenario = new Scenario();
  readonly #ports: number[];
  readonly #servers: (ServerProcess | undefined)[] = [];
  readonly #sockets: Deno.Conn[] = [];
  readonly #watch = setInterval(() => this.peak = Math.max(this.peak, ...this.memories), 50);

  constructor(public deployment: Deployment) {
    this.#ports = freePorts(PORTS * deployment.nodes);
    ({ promise: this.failed, reject: this.#fail } = Promise.withResolvers<never>());
    this.failed.catch(() => {});
  }

  /** In MB, by node. */
  get memories(): number[] {
    return this.#servers.map((server) => {
      try {
        return (server && anonymousMemory(server.pid)) || 0;
      } catch {
        return 0;
      }
    });
  }

  /** Starts the nodes that are down, and waits until JetStream replies. */
  async start(): Promise<void> {
    const { nodes, megabytes } = this.deployment;
    for (let node = 0; node < nodes; node++) {
      if (this.#servers[node] !== undefined) continue;
      Deno.writeTextFileSync(`${this.#scenario.folder}/${node}.conf`, this.#configOf(node));
      const launch = { command: limited(serverCommand(), megabytes * MB), env: { DENO_USE_CGROUPS: "1" } };
      const server = this.#servers[node] = this.#scenario.launch(["-c", `${node}.conf`], launch);
      void server.ended.then(() => {
        removeGroupOf(server.pid);
        if (this.#servers[node] === server) this.#fail(new Error(`node ${node} has ended: ${server.tail(2)}`));
      });
    }
    await this.until(async () => {
      if (this.nats?.isClosed() !== false) this.nats = await this.client(0);
      return "streams" in (await this.nats.request("$JS.API.STREAM.NAMES", "", { timeout: 5_000 })).json<object>();
    });
  }

  /** The connection ends with its server. */
  client(node: number, account?: string): Promise<NatsConnection> {
    const tls = this.deployment.isSecure ? { ca: authority } : null;
    const login = account === undefined ? {} : { user: account, pass: account };
    const servers = `localhost:${this.#port(node, CLIENT)}`;
    return connect({ servers, reconnect: false, noAsyncTraces: true, tls, ...login });
  }

  webSocketClient(node: number): Promise<NatsConnection> {
    const encrypted = this.deployment.isSecure;
    const url = `${encrypted ? "wss" : "ws"}://localhost:${this.#port(node, WEB_SOCKET)}`;
    const wsFactory = () =>
      Promise.resolve({ socket: new NodeWebSocket(url, { ca: authority }) as unknown as WebSocket, encrypted });
    return wsconnect({ servers: url, reconnect: false, noAsyncTraces: true, wsFactory });
  }

  async kill(node?: number): Promise<void> {
    if (node === undefined) {
      this.disconnect();
      await this.nats?.close();
    }
    for (const [i, server] of this.#servers.entries()) {
      if (i !== (node ?? i)) continue;
      this.#servers[i] = undefined;
      await server?.kill();
    }
  }

  async end(): Promise<void> {
    clearInterval(this.#watch);
    await this.kill();
    await this.#scenario.end(false);
  }

  /** An error counts as not yet. */
  async until(condition: () => Promise<boolean>): Promise<void> {
    for (const end = Date.now() + PATIENCE; !await condition().catch(() => false); await sleep(250)) {
      if (Date.now() > end) throw new Error(`timed out: ${condition}`);
      await Promise.race([this.failed, sleep(0)]);
    }
  }

  /** Returns the sum of a metric's series. */
  async metric(name: string, node = 0): Promise<number> {
    const text = await (await fetch(`http://127.0.0.1:${this.#port(node, MONITOR)}/metrics?limit=1`)).text();
    return [...text.matchAll(new RegExp(`^${name}\\S* (\\S+)$`, "gm"))].reduce((sum, [, value]) => sum + +value!, 0);
  }

  /** Returns a connection, after TLS and a NATS server's INFO. `undefined`: it was closed. */
  async dial(protocol: "nats" | "mqtt", node = 0): Promise<Deno.Conn | undefined> {
    const port = this.#port(node, protocol === "nats" ? CLIENT : MQTT);
    let socket: Deno.Conn = await Deno.connect({ hostname: "127.0.0.1", port });
    try {
      if (protocol === "nats") await socket.read(new Uint8Array(4_096));
      if (this.deployment.isSecure) {
        const secured = await Deno.startTls(socket as Deno.TcpConn, { hostname: "localhost", caCerts: [authority] });
        socket = secured;
        await secured.handshake();
      }
    } catch {
      return void close(socket);
    }
    this.#sockets.push(socket);
    return socket;
  }

  /** Closes the connections from {@link dial}. */
  disconnect(): void {
    this.#sockets.splice(0).forEach(close);
  }

  #port(node: number, kind: number): number {
    return this.#ports[PORTS * node + kind]!;
  }

  #configOf(node: number): string {
    const { nodes, isSecure, hasAccounts = false } = this.deployment;
    const address = (kind: number, of = node) => `127.0.0.1:${this.#port(of, kind)}`;
    const files = `cert_file: "${certificatePath("server.pem")}", key_file: "${certificatePath("server.key")}"`;
    const tls = isSecure ? `tls { ${files}, timeout: 30 }` : "";
    const others = [0, 1, 2].filter((each) => each !== node);
    const cluster = `cluster { node_id: n${node}, peers: [${others.map((each) => `n${each}`)}] }`;
    const routes = others.map((each) => `"nats://${nodes > 1 ? address(ROUTE, each) : ""}"`);
    const users = ACCOUNTS.map((name) =>
      `${name} { jetstream: enabled, users: [{ user: ${name}, password: ${name} }] }`
    );
    const accounts = `accounts { ${users} }, no_auth_user: a
      websocket { listen: "${address(WEB_SOCKET)}", ${tls || "no_tls: true"} }`;
    return `server_name: n${node}, listen: "${address(CLIENT)}", http: "${address(MONITOR)}", ping_interval: "1h"
      ${tls}
      ${hasAccounts ? accounts : ""}
      jetstream { store_dir: "data-${node}" }
      mqtt { listen: "${address(MQTT)}", max_sessions: 10000000, max_retained_messages: 10000000
        ${tls} }
      ${nodes === 1 ? "" : `cluster { name: site, listen: "${address(ROUTE)}", routes: [${routes}] }`}
      streaming { ${hasAccounts ? "user: a, password: a," : ""} store_limits { max_channels: 0 }, ${
      nodes === 1 ? "" : cluster
    } }`;
  }
}

export function close(socket: Deno.Conn): void {
  try {
    socket.close();
  } catch {
    // It is closed already.
  }
}
