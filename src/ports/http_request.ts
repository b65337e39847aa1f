/** One HTTP request on a connection that then continues with another protocol. */
import { HTTP_HEAD_END, type HttpHead, MAX_HTTP_HEAD, parseHttpHead, statusOf } from "../protocol/http_head.ts";
import { type Connection, NetworkFailed } from "./network.ts";
import { base64Of } from "../protocol/bytes/bytes.ts";

/**
 * Sends the lines of a request's head and returns the response's head. Reads byte by byte, because TLS may take over the
 * socket next and nothing after the head may be consumed. Rejects with NetworkFailed.
 */
export async function exchangeHttpHeads(connection: Connection, lines: readonly string[]): Promise<HttpHead> {
  await connection.write(new TextEncoder().encode(lines.join("\r\n") + HTTP_HEAD_END));
  const byte = new Uint8Array(1);
  let text = "";
  while (!text.endsWith(HTTP_HEAD_END) && text.length < MAX_HTTP_HEAD) {
    if (await connection.read(byte) === 0) {
      throw new NetworkFailed("ECONNRESET", "the connection closed before an HTTP response");
    }
    text += String.fromCharCode(byte[0]!);
    if (!"HTTP/".startsWith(text.slice(0, 5))) break;
  }
  const head = text.endsWith(HTTP_HEAD_END) ? parseHttpHead(text.slice(0, -HTTP_HEAD_END.length)) : undefined;
  if (head === undefined) throw new NetworkFailed("", "the response is not HTTP");
  return head;
}

/** Returns the value of an authorization header, or `undefined` without a user. */
export function basicLogin(username: string, password: string): string | undefined {
  return username === "" ? undefined : `Basic ${base64Of(new TextEncoder().encode(`${username}:${password}`))}`;
}

/** Asks a proxy to connect to `host:port`. `setting` names where the login comes from. Rejects with NetworkFailed. */
export async function openTunnel(
  proxy: Connection,
  target: string,
  login: string | undefined,
  setting: string,
): Promise<void> {
  const response = await exchangeHttpHeads(proxy, [
    ...[`CONNECT ${target} HTTP/1.1`, `Host: ${target}`],
    ...login === undefined ? [] : [`Proxy-Authorization: ${login}`],
  ]);
  const status = statusOf(response);
  if (status >= 200 && status < 300) return;
  const remedy = status === 407 ? `: check ${setting}` : "";
  throw new NetworkFailed("", `the proxy replied ${JSON.stringify(response.firstLine)}${remedy}`);
}
