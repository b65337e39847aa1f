/**
 * Fake NATS servers in memory, one per host, with configurable authentication, certificates and advertised URLs. The
 * test controls name resolution, and TLS only checks a certificate's names.
 */
import { type Connection, type Network, NetworkFailed, type TlsOptions } from "../../../src/ports/network.ts";
import { MemoryNetwork } from "../virtual/memory_network.ts";

export const NATS_PORT = 4222;

/** The fields of a client's `CONNECT`. */
export type Login = Readonly<Record<string, unknown>>;

export interface NatsHostOptions {
  readonly address: string;
  /** By default every client is admitted. */
  readonly admits?: (login: Login, nonce: string) => boolean;
  /** The names in the certificate. With it the server demands TLS. */
  readonly certificate?: readonly string[];
  /** `host:port` of each server that it advertises to clients. */
  readonly tells?: readonly string[];
}

export class NatsHosts {
  readonly #memory = new MemoryNetwork();
  readonly #hosts = new Map<string, NatsHost>();
  /** The addresses that clients dialed, in order. */
  readonly dialed: string[] = [];

  /** The network as clients see it. */
  readonly network: Network = {
    ...this.#memory.host("10.0.0.100"),
    dial: (to, options) => {
      this.dialed.push(to.host);
      return this.#memory.host("10.0.0.100").dial(to, options);
    },
    secureClient: (connection, options) => this.#secure(connection, options),
  };

  /** Makes `name` resolve to these addresses. */
  resolve(name: string, ...addresses: string[]): void {
    this.#memory.names.set(name, addresses);
  }

  async start(options: NatsHostOptions): Promise<NatsHost> {
    const { address } = options;
    const listener = await this.#memory.host(address).listen({ host: address, port: NATS_PORT });
    const host = new NatsHost(options, () => listener.close());
    this.#hosts.set(address, host);
    void (async () => {
      for (let client = await listener.accept(); client !== undefined; client = await listener.accept()) {
        void host.serve(client);
      }
    })();
    return host;
  }

  #secure(connection: Connection, { serverName = "", otherName, verify }: TlsOptions): Promise<Connection> {
    const names = this.#hosts.get(connection.remote.host)!.options.certificate ?? [];
    if (verify !== false && !names.includes(serverName) && !names.includes(otherName ?? "")) {
      connection.close();
      const text = `Host: ${serverName}. is not in the cert's altnames: DNS:${names.join(", DNS:")}`;
      return Promise.reject(new NetworkFailed("ERR_TLS_CERT_ALTNAME_INVALID", text));
    }
    return Promise.resolve({
      local: connection.local,
      remote: connection.remote,
      tls: { version: "TLSv1.3", cipher: "" },
      read: (into) => connection.read(into),
      write: (bytes) => connection.write(bytes),
      close: () => connection.close(),
    });
  }
}

export class NatsHost {
  readonly options: NatsHostOptions;
  readonly #stopListening: () => void;
  readonly #clients = new Set<Connection>();
  #told: readonly string[];

  constructor(options: NatsHostOptions, stopListening: () => void) {
    this.options = options;
    this.#told = options.tells ?? [];
    this.#stopListening = stopListening;
  }

  /** Simulates a crash: closes the listener and every connection. */
  stop(): void {
    this.#stopListening();
    this.cutOff();
  }

  /** Ends every connection. */
  cutOff(): void {
    for (const client of this.#clients) client.close();
  }

  /** Advertises these servers from now on, also to connected clients. */
  tell(urls: readonly string[]): void {
    this.#told = urls;
    for (const client of this.#clients) void client.write(this.#info(""));
  }

  async serve(client: Connection): Promise<void> {
    this.#clients.add(client);
    const nonce = `nonce-${client.remote.port}`;
    try {
      await client.write(this.#info(nonce));
      for await (const line of lines(client)) {
        if (line.startsWith("CONNECT ") && this.options.admits?.(JSON.parse(line.slice(8)), nonce) === false) {
          await client.write(bytes("-ERR 'Authorization Violation'\r\n"));
          break;
        }
        if (line === "PING") await client.write(bytes("PONG\r\n"));
      }
    } catch {
      // The client has gone.
    }
    client.close();
    this.#clients.delete(client);
  }

  #info(nonce: string): Uint8Array {
    const info = {
      server_id: this.options.address,
      version: "2.9.10",
      proto: 1,
      headers: true,
      max_payload: 1048576,
      nonce,
      tls_required: this.options.certificate !== undefined,
      connect_urls: this.#told,
    };
    return bytes(`INFO ${JSON.stringify(info)}\r\n`);
  }
}

async function* lines(client: Connection): AsyncGenerator<string> {
  const buffer = new Uint8Array(65536);
  let text = "";
  for (let count = await client.read(buffer); count > 0; count = await client.read(buffer)) {
    text += new TextDecoder().decode(buffer.subarray(0, count));
    const whole = text.split("\r\n");
    text = whole.pop()!;
    yield* whole;
  }
}

function bytes(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}
