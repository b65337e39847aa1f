/** One HTTP request on a connection that then continues with another protocol. */
import { HTTP_HEAD_END, type HttpHead, MAX_HTTP_HEAD, parseHttpHead } from "../protocol/http_head.ts";
import { type Connection, NetworkFailed } from "./network.ts";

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
