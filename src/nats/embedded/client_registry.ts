/** The client connections of one server, open and recently closed, and the ports that they arrive on. */
import type { Cancel } from "../../ports/clock.ts";
import type { Listener } from "../../ports/network.ts";
import type { Authority } from "./authority.ts";
import { ClientPorts, type ServerWithPorts } from "./client_ports.ts";
import { type Client, OutputLimit } from "./clients/mod.ts";
import type { Account } from "./delivery/mod.ts";
import { StoredReads } from "./output/mod.ts";
import { ClosedClients, type ShownServer, viewOfSession } from "./pages/mod.ts";
import { ServerComponent } from "./server_component.ts";
import { watchWriteDeadlines } from "./sessions/mod.ts";
import { serverView, userView } from "./system_account/mod.ts";
import type { TraceLoader } from "./trace_loader.ts";

export interface ClientRegistryDependencies {
  readonly listener: Listener;
  readonly authority: Authority;
  readonly globalAccount: Account;
  readonly tracing: TraceLoader;
  lacksJetStream(account: Account): boolean;
}

export class ClientRegistry extends ServerComponent implements ServerWithPorts {
  readonly sessions = new Map<number, Client>();
  readonly closedClients = new ClosedClients();
  readonly output: OutputLimit = new OutputLimit(this);
  readonly storedReads: StoredReads = new StoredReads(this.output, this.clock, this.limits);
  readonly globalAccount: Account;
  readonly clientPorts: ClientPorts;
  readonly tracing: TraceLoader;
  readonly lacksJetStream: (account: Account) => boolean;
  infoVersion = 0;
  readonly #server: ShownServer;
  readonly #authority: Authority;
  readonly #stopWatching: Cancel;

  constructor(server: ServerComponent & ShownServer, deps: ClientRegistryDependencies) {
    super(server);
    this.#server = server;
    this.#authority = deps.authority;
    this.globalAccount = deps.globalAccount;
    this.tracing = deps.tracing;
    this.lacksJetStream = deps.lacksJetStream;
    this.clientPorts = new ClientPorts(deps.listener, this, deps.authority);
    this.#stopWatching = watchWriteDeadlines({
      clock: this.clock,
      limits: this.limits,
      writers: () => this.sessions.values(),
      writingSince: (client) => this.options.retriesWrites === true ? 0 : client.outbox.writingSince,
      expired: (client) => this.#exceededWriteDeadline(client),
    });
  }

  userInfoOf(client: Client): string {
    return JSON.stringify({ server: serverView(this.#server, 0), data: userView(client, this.#server) });
  }

  clientAdmitted(client: Client): void {
    this.#authority.systemAccount?.connected(client);
  }

  clientRefused(client: Client): void {
    this.#authority.systemAccount?.refused(client);
  }

  slowConsumer(client: Client): void {
    this.#countSlow(client);
    this.log.notice(`${client} - Slow Consumer Detected: MaxPending of ${this.limits.maxPending} Exceeded`);
  }

  clientLeft(client: Client): void {
    this.closedClients.add(viewOfSession(client), this.limits.maxClosedClients);
    if (this.sessions.delete(client.id)) {
      this.totals.add(client);
      this.totals.of(client.account).add(client);
      if (client.closeReason === "Stale Connection") this.totals.staleConnections++;
    }
    this.#authority.systemAccount?.disconnected(client);
  }

  /** Sends the current INFO to every client that accepts updates. */
  broadcastInfo(): void {
    this.infoVersion++;
    for (const session of this.sessions.values()) session.sendChangedInfo();
  }

  /** Closes all connections after flushing their output, which takes a second at most. */
  async closeAll(): Promise<void> {
    this.#stopWatching();
    const sessions = [...this.sessions.values()];
    for (const session of sessions) session.close("Server Shutdown", true);
    await Promise.all(sessions.map((session) => session.ended));
  }

  #countSlow(client: Client): void {
    this.totals.slowConsumers++;
    this.totals.of(client.account).slowConsumers++;
  }

  #exceededWriteDeadline(client: Client): void {
    this.#countSlow(client);
    const seconds = this.limits.writeDeadline / 1_000;
    this.log.notice(`${client} - Slow Consumer Detected: WriteDeadline of ${seconds}s exceeded`);
    client.close("Slow Consumer (Write Deadline)");
  }
}
