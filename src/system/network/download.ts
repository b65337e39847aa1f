/** HTTP GET. HTTPS runs on the server's own TLS, because `fetch` would verify the chain by the runtime's rules. */
import { Buffer } from "node:buffer";
import { get, type IncomingMessage } from "node:http";
import { basicLogin, openTunnel } from "../../ports/http_request.ts";
import type { Address, Connection, Network, TlsOptions } from "../../ports/network.ts";
import type { Millis } from "../../protocol/units.ts";
import { isCurrentRuntime } from "../runtime_version.ts";
import { machineAuthorities } from "../tls/authorities.ts";
import { nativeAuthorities } from "../tls/certificates.ts";
import { byteStream } from "./byte_stream.ts";
import { httpsProxyFor } from "./https_proxy.ts";
import { networkFailure, withTimeLimit } from "./network_failures.ts";

const REDIRECTS: ReadonlySet<number> = new Set([301, 302, 303, 307, 308]);
const MAX_REDIRECTS = 20;
/** In bytes. nats-server limits a JWT to 1 MB. */
const MAX_BODY = 8 * 1024 * 1024;

export type DownloadTls = Pick<TlsOptions, "authorities" | "certificate" | "key">;
type Dialer = Pick<Network, "dial" | "secureClient">;

interface Reply {
  readonly status: number;
  readonly location: string | undefined;
  readonly text: string;
}

/** Follows redirects. The timeout applies to each step. Rejects with NetworkFailed. */
export async function download(dialer: Dialer, address: string, timeout: Millis, tls: DownloadTls): Promise<Reply> {
  try {
    for (let url = new URL(address), count = 0; count <= MAX_REDIRECTS; count++) {
      if (!/^https?:$/.test(url.protocol)) throw new Error(`${url.protocol} is neither http: nor https:`);
      const reply = url.protocol === "https:" && isCurrentRuntime
        ? await getSecurely(dialer, url, timeout, tls)
        : await getByRuntime(url, timeout, tls);
      if (!REDIRECTS.has(reply.status) || reply.location === undefined) return reply;
      url = new URL(reply.location, url);
    }
    throw new Error(`it redirects more than ${MAX_REDIRECTS} times`);
  } catch (cause) {
    throw networkFailure(`cannot get ${address}`, cause);
  }
}

async function getByRuntime(url: URL, timeout: Millis, tls: DownloadTls): Promise<Reply> {
  const { authorities = url.protocol === "https:" ? machineAuthorities() : undefined, certificate: cert, key } = tls;
  const client = Deno.createHttpClient({
    ...authorities !== undefined && { caCerts: nativeAuthorities(authorities, url.hostname) },
    ...cert !== undefined && key !== undefined && { cert, key },
  });
  try {
    const signal = AbortSignal.timeout(timeout);
    const { status, headers, body } = await fetch(url, { signal, client, redirect: "manual" });
    return { status, location: headers.get("location") ?? undefined, text: body === null ? "" : await textOf(body) };
  } finally {
    client.close();
  }
}

async function getSecurely(dialer: Dialer, url: URL, timeout: Millis, tls: DownloadTls): Promise<Reply> {
  const target = addressOf(url);
  const proxy = httpsProxyFor(target.host, (name) => Deno.env.get(name));
  let connection = await dialer.dial(addressOf(proxy ?? url), { timeout });
  try {
    if (proxy?.protocol === "https:") {
      connection = await dialer.secureClient(connection, { serverName: addressOf(proxy).host, timeout });
    }
    if (proxy !== undefined) {
      const tunnel = openTunnel(connection, `${url.hostname}:${target.port}`, loginOf(proxy), "HTTPS_PROXY");
      await withTimeLimit(tunnel, timeout, "no reply of the proxy");
    }
    connection = await dialer.secureClient(connection, { ...tls, serverName: target.host, timeout });
    return await withTimeLimit(exchange(connection, url), timeout, "no reply");
  } finally {
    await connection.close();
  }
}

async function exchange(connection: Connection, url: URL): Promise<Reply> {
  const authorization = loginOf(url);
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    get({
      path: url.pathname + url.search,
      headers: { host: url.host, "user-agent": navigator.userAgent, ...authorization && { authorization } },
      createConnection: () => byteStream(connection, () => {}).on("error", reject),
    }, (response) => resolve(response.on("error", reject))).on("error", reject);
  });
  return { status: response.statusCode ?? 0, location: response.headers.location, text: await textOf(response) };
}

async function textOf(body: AsyncIterable<Uint8Array>): Promise<string> {
  const chunks: Uint8Array[] = [];
  let size = 0;
  for await (const chunk of body) {
    size += chunk.length;
    if (size > MAX_BODY) throw new Error(`the response exceeds ${MAX_BODY} bytes`);
    chunks.push(chunk);
  }
  return new TextDecoder().decode(Buffer.concat(chunks));
}

function addressOf({ hostname, port, protocol }: URL): Address {
  return { host: hostname.replace(/^\[|\]$/g, ""), port: Number(port) || (protocol === "https:" ? 443 : 80) };
}

function loginOf({ username, password }: URL): string | undefined {
  return basicLogin(decodeURIComponent(username), decodeURIComponent(password));
}
