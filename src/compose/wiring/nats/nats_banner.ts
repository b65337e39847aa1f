/** The NATS server's start-up log lines, in the Go server's order. */
import type { NatsOptions } from "../../../config/mod.ts";
import type { Log } from "../../../ports/log.ts";
import type { Address } from "../../../ports/network.ts";
import { formatBytes } from "../../../protocol/measures.ts";
import { isHash } from "../../../protocol/accounts/password_hashes.ts";
import { hostPort } from "../../../protocol/addresses.ts";

/** Larger messages noticeably delay all others. */
const USUAL_PAYLOAD_MAX = 8 * 1024 * 1024;

/** The identity of a started server. */
export interface NatsIdentity {
  readonly version: string;
  readonly serverName: string;
  readonly serverId: string;
  readonly address: Address;
  /** Empty: there is no such port. */
  readonly webSocketUrl: string;
  readonly mqtt?: { readonly url: string; readonly tlsUrl?: string | undefined } | undefined;
  readonly cluster: { readonly name: string | undefined };
}

/** Logs the server's identity, and warnings about its options. */
export function introduceNats(server: NatsIdentity, options: NatsOptions, log: Log): void {
  log.notice("Starting nats-server");
  log.notice(`  Version:  ${server.version}`);
  log.notice("  Git:      [not set]");
  if (server.cluster.name !== undefined) log.notice(`  Cluster:  ${server.cluster.name}`);
  log.notice(`  Name:     ${server.serverName}`);
  log.notice(`  ID:       ${server.serverId}`);
  if (hasPlainPasswords(options)) log.warn("Plaintext passwords detected, use nkeys or bcrypt");
  if (options.configFile !== "") log.notice(`Using configuration file: ${options.configFile}`);
  if (options.maxPayload > USUAL_PAYLOAD_MAX) {
    const most = formatBytes(USUAL_PAYLOAD_MAX);
    log.warn(`Maximum payloads over ${most} are generally discouraged and could lead to poor performance`);
  }
}

/** Logs the client addresses. Scripts wait for these lines. */
export function announceNats(
  { address, webSocketUrl, mqtt }: Pick<NatsIdentity, "address" | "webSocketUrl" | "mqtt">,
  options: NatsOptions,
  log: Log,
): void {
  if (webSocketUrl !== "") {
    log.notice(`Listening for websocket clients on ${webSocketUrl}`);
    if (options.webSocket.tls === undefined) {
      log.warn("Websocket not configured with TLS. DO NOT USE IN PRODUCTION!");
    }
  }
  for (const url of [mqtt?.url, mqtt?.tlsUrl]) {
    if (url) log.notice(`Listening for MQTT clients on ${url}`);
  }
  log.notice(`Listening for client connections on ${hostPort(options.host, address.port)}`);
  if (options.tls !== undefined) log.notice("TLS required for client connections");
  log.notice("Server is ready");
}

/** Returns whether a user has a plain-text password. */
function hasPlainPasswords({ password, users }: NatsOptions): boolean {
  const isPlain = (text: string) => text !== "" && !/^\$2[abxy]\$\d\d\$/.test(text) && !isHash(text);
  return isPlain(password) || users.some((user) => isPlain(user.password));
}
