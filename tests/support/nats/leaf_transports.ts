/** The ways for a leaf node to reach a hub, as configurations that this server and nats-server both read. */
import assert from "node:assert/strict";
import { leafNodesOf } from "../../../src/compose/wiring/nats/leaf_nodes.ts";
import type { System } from "../../../src/compose/registry.ts";
import { effectiveOptions } from "../../../src/config/mod.ts";
import { parseCommandLine } from "../../../src/config/with_files.ts";
import type { NatsServer } from "../../../src/nats/embedded/mod.ts";
import type { Log } from "../../../src/ports/log.ts";
import type { MessageBus } from "../../../src/ports/message_bus.ts";
import { systemFiles, systemNetwork } from "../../../src/system/mod.ts";
import { certificatePath } from "../certificates.ts";
import { optionsFrom } from "./configured_nats.ts";
import { eventually } from "../deadline.ts";
import { startEmbedded } from "./embedded_nats.ts";
import type { HttpProxy } from "../processes/http_proxy.ts";
import { bytes, collect, responds, serve } from "./mesh.ts";
import { SeededRandom } from "../seeded_random.ts";

export interface Transport {
  readonly scheme: "nats" | "tls" | "ws" | "wss";
  /** The `compression` of the hub and of the remote. */
  readonly modes: readonly [hub: string, remote: string];
  /** Turns on WebSocket compression on both sides. */
  readonly deflate?: boolean;
  readonly isCompressed: boolean;
}

export const TRANSPORTS: readonly Transport[] = [
  { scheme: "ws", modes: ["s2_fast", "s2_fast"], isCompressed: false },
  { scheme: "wss", modes: ["s2_auto", "s2_auto"], deflate: true, isCompressed: true },
  { scheme: "nats", modes: ["off", "s2_fast"], isCompressed: false },
  { scheme: "nats", modes: ["accept", "accept"], isCompressed: false },
  { scheme: "nats", modes: ["s2_best", "s2_best"], isCompressed: true },
  { scheme: "nats", modes: ["accept", "s2_fast"], isCompressed: true },
  { scheme: "tls", modes: ["s2_better", "accept"], isCompressed: true },
];

export const PROXY_LOGIN = "clerk:secret";

const SERVER_TLS = `tls { cert_file: "${certificatePath("server.pem")}", key_file: "${
  certificatePath("server.key")
}", timeout: 30 }`;

export function nameOf({ scheme, modes, deflate }: Transport): string {
  return `${scheme}://, compression ${modes.join(" and ")}${deflate ? ", WebSocket compression" : ""}`;
}

/** `port` is the one that the leaf node dials. */
export function hubConfig({ scheme, modes, deflate = false }: Transport, port: number): string {
  const isWebSocket = scheme.startsWith("ws");
  const leaves = `leafnodes { host: 127.0.0.1, port: ${isWebSocket ? -1 : port}, compression: ${modes[0]}
    authorization { user: shop, password: p, timeout: 30 }\n${scheme === "tls" ? SERVER_TLS : ""} }\n`;
  const tls = scheme === "wss" ? SERVER_TLS : "no_tls: true";
  return isWebSocket
    ? `${leaves}websocket { host: 127.0.0.1, port: ${port}, compression: ${deflate}, ${tls} }\n`
    : leaves;
}

export function leafConfig({ scheme, modes, deflate = false }: Transport, port: number, proxy?: HttpProxy): string {
  const [username, password] = PROXY_LOGIN.split(":");
  return `leafnodes { reconnect: 1, remotes: [{
    url: "${scheme}://shop:p@localhost:${port}${scheme.startsWith("ws") ? "/nats" : ""}"
    compression: ${modes[1]}, ws_compression: ${deflate}, first_info_timeout: "30s"
    ${proxy === undefined ? "" : `proxy { url: "${proxy.url}", username: ${username}, password: ${password} }`}
    ${scheme === "wss" || scheme === "tls" ? `tls { ca_file: "${certificatePath("authority.pem")}", timeout: 30 }` : ""}
  }] }\n`;
}

/** Starts the embedded server from a configuration with a `leafnodes` block. */
export async function startWithLeaves(text: string, ports: { readonly log?: Log } = {}): Promise<NatsServer> {
  const parsed = parseCommandLine(["-c", "x.conf"], {
    read: (path) => path === "x.conf" ? text : Deno.readTextFileSync(path),
    env: () => undefined,
  });
  assert.ok(parsed.kind === "run", parsed.kind === "exit" ? parsed.stderr : text);
  const { nats } = effectiveOptions(parsed.options, () => undefined);
  const leafNodes = await leafNodesOf(nats, { network: systemNetwork(), files: systemFiles() } as System);
  const reconnecting = leafNodes && { leafNodes: { ...leafNodes, reconnectDelay: 20 } };
  return await startEmbedded({ ...optionsFrom(text), ...reconnecting, host: "127.0.0.1", port: 0 }, ports);
}

const random = new SeededRandom(1);
const MESSAGES = [
  ...["", "x", "ab".repeat(200_000), Array.from({ length: 9_000 }, () => random.below(36).toString(36)).join("")],
  ...Array.from({ length: 500 }, (_, i) => JSON.stringify({ order: i, item: "book", note: "n".repeat(i) })),
];

/** Sends messages of many sizes in both directions and checks them. Returns the bytes of their payloads. */
export async function exchange(one: MessageBus, other: MessageBus): Promise<number> {
  for (const [from, to, subject] of [[one, other, "there"], [other, one, "back"]] as const) {
    const received = collect(to, subject);
    serve(to, `${subject}.ready`, "yes");
    await responds(from, `${subject}.ready`);
    for (const message of MESSAGES) from.publish(bytes(subject), bytes(message));
    await eventually(() => received.length >= MESSAGES.length || undefined, "the messages");
    assert.deepEqual(received, MESSAGES);
  }
  return 2 * MESSAGES.join("").length;
}
