/**
 * The servers that a connection may use: the configured ones permanently, and discovered ones while they are
 * advertised.
 * This replaces the library's list, which drops a configured server that is down at first, has no credentials for
 * discovered servers, and expects the first server's name in all certificates.
 */
import { isIP, type ServerInfo, Servers, type ServersChanged } from "./library.ts";
import { type Login, parseServerUrl, type ServerUrl } from "./server_url.ts";
import { hostPort } from "../../protocol/addresses.ts";

/** One server, in the library's terms. */
export class KnownServer {
  readonly src: string;
  /** `host:port`. */
  readonly listen: string;
  readonly hostname: string;
  readonly port: number;
  /** The credentials for this server; those in the options by default. */
  readonly login: Login | undefined;
  /** Whether it was discovered. */
  readonly gossiped: boolean;
  /**
   * The name to expect in the certificate of a server that is known only by address: that of the server that advertised
   * it.
   */
  readonly tlsName: string;
  didConnect = false;
  /** The failed attempts since it last replied. */
  reconnects = 0;
  lastConnect = 0;

  constructor(url: ServerUrl, teller?: KnownServer) {
    this.src = this.listen = hostPort(url.host, url.port);
    this.hostname = url.host;
    this.port = url.port;
    this.login = url.login ?? teller?.login;
    this.gossiped = teller !== undefined;
    this.tlsName = teller !== undefined && isIP(url.host) ? teller.name : "";
  }

  /** The name that is expected in the certificate; empty when there is only an address. */
  get name(): string {
    return isIP(this.hostname) ? this.tlsName : this.hostname;
  }

  toString(): string {
    return this.listen;
  }

  resolve(): Promise<KnownServer[]> {
    return Promise.resolve([this]);
  }
}

export class ServerList extends Servers {
  #servers: KnownServer[];
  #current: KnownServer;
  /** Whether the first server was chosen already. */
  #begun = false;
  #replied = false;

  /** `listed` in order of preference, at least one. */
  constructor(listed: readonly ServerUrl[]) {
    super();
    this.#servers = listed.map((url) => new KnownServer(url));
    this.#current = this.#servers[0]!;
  }

  /** Returns the next server. Until one has replied there is only one round, after which the result is `undefined`. */
  override selectServer(): KnownServer | undefined {
    this.#replied ||= this.#current.didConnect;
    const next = this.#servers[this.#begun ? this.#servers.indexOf(this.#current) + 1 : 0];
    const server = next ?? (this.#replied ? this.#servers[0] : undefined);
    this.#begun = true;
    if (server !== undefined) this.#current = server;
    return server;
  }

  /** Whether there is more than one. */
  get hasOthers(): boolean {
    return this.#servers.length > 1;
  }

  /** The one in use, or tried last. */
  override getCurrentServer(): KnownServer {
    return this.#current;
  }

  /** The library calls this if the first attempt fails. The server is kept, because it may be up later. */
  override removeCurrentServer(): void {}

  /** The library calls this after TLS. Each server keeps its own name. */
  override updateTLSName(): void {}

  /** Stops choosing servers. */
  override clear(): void {
    this.#servers = [];
  }

  /**
   * Applies the servers that the current one advertises. An empty list does not remove those that others advertised.
   */
  override update({ connect_urls: urls = [] }: ServerInfo): ServersChanged {
    const told = new Map<string, KnownServer>();
    for (const url of urls) {
      const server = announced(url, this.#current);
      if (server !== undefined) told.set(server.listen, server);
    }
    if (told.size === 0) return { added: [], deleted: [] };
    const gone = this.#servers.filter((server) =>
      server.gossiped && server !== this.#current && !told.has(server.listen)
    );
    for (const server of this.#servers) told.delete(server.listen);
    this.#servers = [...this.#servers.filter((server) => !gone.includes(server)), ...told.values()];
    return { added: [...told.keys()], deleted: gone.map(({ listen }) => listen) };
  }
}

function announced(url: string, teller: KnownServer): KnownServer | undefined {
  try {
    return new KnownServer(parseServerUrl(url), teller);
  } catch {
    // The other entries may be valid.
    return undefined;
  }
}
