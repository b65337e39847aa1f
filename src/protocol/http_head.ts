/**
 * The head of an HTTP/1.x request or response: enough for a WebSocket upgrade and a proxy's CONNECT.
 * The runtime's HTTP parser cannot hand a connection back after the head.
 */

/** Bytes. `node:http` has the same limit. */
export const MAX_HTTP_HEAD = 16_384;
export const HTTP_HEAD_END = "\r\n\r\n";

export interface HttpHead {
  /** The request line or the status line. */
  readonly firstLine: string;
  /** By name in lower case. The values of a repeated field are joined. */
  readonly fields: ReadonlyMap<string, string>;
}

/** Parses a head without its final empty line. Returns `undefined` if a field is malformed. */
export function parseHttpHead(text: string): HttpHead | undefined {
  const [firstLine = "", ...lines] = text.split("\r\n");
  const fields = new Map<string, string>();
  for (const line of lines) {
    const [, written, value] = /^([\w!#$%&'*+.^`|~-]+):([^\r\n]*)$/.exec(line) ?? [];
    if (written === undefined || value === undefined) return undefined;
    const name = written.toLowerCase();
    const earlier = fields.get(name);
    fields.set(
      name,
      earlier === undefined ? value.trim() : `${earlier}${name === "cookie" ? ";" : ","} ${value.trim()}`,
    );
  }
  return { firstLine, fields };
}

/** Returns the status code of a response, or 0 if the head is not one. */
export function statusOf({ firstLine }: HttpHead): number {
  return Number(/^HTTP\/1\.[01] (\d{3})\b/.exec(firstLine)?.[1] ?? 0);
}
