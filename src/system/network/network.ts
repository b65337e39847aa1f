/** The machine's sockets: Deno's TCP with Nagle's algorithm off, and TLS and WebSocket on top of it. */
import {
  type Address,
  type Connection,
  type Listener,
  type ListenOptions,
  type Network,
  NetworkFailed,
  type ServerCheck,
  type TlsOptions,
  type WebSocketClientOptions,
  type WebSocketHandshake,
} from "../../ports/network.ts";
import type { Millis } from "../../protocol/units.ts";
import { machineAuthorities } from "../tls/authorities.ts";
import { listenEverywhere } from "./any_address.ts";
import { certificatesIn, refusalOfPem } from "../tls/certificates.ts";
import { selfSignedIdentity } from "../tls/self_signed.ts";
import { isFailureOfOnePeer, networkFailure, withTimeLimit } from "./network_failures.ts";
import { isCurrentRuntime, needsCurrentRuntime } from "../runtime_version.ts";
import { addressOf, TcpConnection } from "./tcp_connection.ts";
import { dialTcp } from "./tcp_dial.ts";
import { DescriptorReserve } from "./descriptor_reserve.ts";
import { memoryLimit } from "../memory/memory_limit.ts";
import { isSmall } from "../memory/memory_pressure.ts";
import { openFiles } from "../process.ts";
import type { DownloadTls } from "./download.ts";

/** The sockets that a running server uses. Every connection can be upgraded to TLS. */
export function systemNetwork(): Network {
  const reserve = new DescriptorReserve(openFiles, () => performance.now());
  return {
    admitsClient: () => reserve.admits(),
    addresses,
    authorities: machineAuthorities,
    certificates: certificatesIn,
    refusalOfPem,
    listen,
    resolve,
    dial,
    secureServer,
    secureClient,
    serverCheck,
    ...isCurrentRuntime && { newIdentity: selfSignedIdentity },
    webSockets,
    webSocketClient,
    download,
  };
}

/** TLS is loaded on demand, because a start without it is a third faster. */
async function secureServer(connection: Connection, options: TlsOptions): Promise<Connection> {
  const secured = await import("../tls/secured_connections.ts");
  return await secured.secureServer(connection, options);
}

async function secureClient(connection: Connection, options: TlsOptions): Promise<Connection> {
  const secured = await import("../tls/secured_connections.ts");
  const authorities = options.authorities ?? (options.verify === false ? undefined : machineAuthorities());
  return await secured.secureClient(connection, { ...options, ...(authorities === undefined ? {} : { authorities }) });
}

/** An older runtime verifies every server itself. */
async function serverCheck(authorities: string | undefined, checksName: boolean): Promise<ServerCheck | undefined> {
  if (!isCurrentRuntime) return undefined;
  return (await import("../tls/peer_checks.ts")).serverCheck(authorities, checksName);
}

async function webSockets(): Promise<WebSocketHandshake> {
  const { openWebSockets } = await import("./web_sockets.ts");
  return await openWebSockets();
}

async function webSocketClient(connection: Connection, options: WebSocketClientOptions): Promise<Connection> {
  const { upgradeToWebSocket } = await import("./web_socket_client.ts");
  return await upgradeToWebSocket(connection, options);
}

async function download(
  url: string,
  timeout: Millis,
  tls: DownloadTls = {},
): Promise<{ status: number; text: string }> {
  return await (await import("./download.ts")).download({ dial, secureClient }, url, timeout, tls);
}

/** Returns all addresses of this machine, including loopback; none if a service manager forbids the query. */
export function machineAddresses(): readonly string[] {
  try {
    return Deno.networkInterfaces().map(({ address }) => address);
  } catch {
    return [];
  }
}

function addresses(): readonly string[] {
  return machineAddresses().filter((address) => {
    const local = /^(127\.|169\.254\.|::1$|fe[89ab])/i;
    return !local.test(address) && address !== "0.0.0.0" && address !== "::";
  });
}

async function listen(options: ListenOptions): Promise<Listener> {
  if (options.verifiesClients && !isCurrentRuntime) throw needsCurrentRuntime("TLS with client certificates");
  // A socket of `node:net` reads 64 KB at a time, which a small host cannot hold for each client.
  if (!options.forWebSocket || !isCurrentRuntime || isSmall(memoryLimit())) {
    return await listenEverywhere(options, listenPlain);
  }
  const { listenWithSockets } = await import("./socket_listener.ts");
  return await listenEverywhere(options, listenWithSockets);
}

async function listenPlain({ host, port }: Address): Promise<Listener> {
  try {
    return new TcpListener(Deno.listen({ hostname: host, port, transport: "tcp" }));
  } catch (cause) {
    throw networkFailure(`cannot listen on ${host}:${port}`, cause);
  }
}

async function resolve(host: string, { timeout }: { timeout: Millis }): Promise<readonly string[]> {
  const [{ isIP }, { lookup }] = await Promise.all([import("node:net"), import("node:dns/promises")]);
  if (isIP(host) !== 0) return [host];
  const what = `cannot resolve ${JSON.stringify(host)}`;
  let found: { address: string }[];
  try {
    found = await withTimeLimit(lookup(host, { all: true }), timeout, what);
  } catch (cause) {
    throw networkFailure(what, cause);
  }
  if (found.length === 0) throw new NetworkFailed("ENOTFOUND", `${what}: it has no address`);
  return found.map(({ address }) => address);
}

async function dial(address: Address, options: { timeout: Millis }): Promise<Connection> {
  const what = `cannot connect to ${address.host}:${address.port}`;
  try {
    return new TcpConnection(await dialTcp(address, options.timeout, what));
  } catch (cause) {
    throw networkFailure(what, cause);
  }
}

class TcpListener implements Listener {
  readonly address: Address;
  readonly #listener: Deno.TcpListener;
  #closed = false;

  constructor(listener: Deno.TcpListener) {
    this.#listener = listener;
    this.address = addressOf(listener.addr);
  }

  async accept(): Promise<Connection | undefined> {
    while (!this.#closed) {
      try {
        return new TcpConnection(await this.#listener.accept());
      } catch (cause) {
        if (this.#closed) return undefined;
        if (!isFailureOfOnePeer(cause)) throw networkFailure("cannot accept a connection", cause);
      }
    }
    return undefined;
  }

  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#listener.close();
  }
}
