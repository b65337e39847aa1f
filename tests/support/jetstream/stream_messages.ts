/** Messages as JetStream clients publish them, packed for an operation. */
import { writeHeadersAndData } from "../../../src/protocol/messages/message_headers.ts";
import { MARKS, type PackedMessages } from "../../../src/protocol/operations/operations.ts";
import { writeField } from "../../../src/protocol/messages/publish_request.ts";

export interface Published {
  readonly subject: string;
  /** Lines of headers. */
  readonly lines?: readonly string[];
}

const encoder = new TextEncoder();

export function messagesOf(published: readonly Published[]): PackedMessages {
  const bytes = new Uint8Array(1_000 * published.length);
  const bounds = new Int32Array(published.length * MARKS);
  let at = 0;
  published.forEach(({ subject, lines = [] }, i) => {
    const block = lines.length === 0 ? "" : `NATS/1.0\r\n${lines.map((line) => `${line}\r\n`).join("")}\r\n`;
    const payload = encoder.encode(`${block}data`);
    const name = encoder.encode(subject);
    bounds[i * MARKS] = at;
    at = writeField(bytes, at, 2, name, 0, name.length);
    at = writeHeadersAndData(bytes, at, payload, 0, block.length, payload.length);
    bounds.fill(at, i * MARKS + 1, (i + 1) * MARKS);
  });
  return { count: published.length, bytes, bounds };
}
