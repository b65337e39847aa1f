/** The line `PROV kind [source…]`, which describes the next message. Only a peer that has announced it gets one. */
import { byteText, byteTextOf, joinBytes } from "../../../protocol/bytes/byte_text.ts";
import { isInboxAt, type Provenance } from "../../../protocol/provenance.ts";
import { latin1Bytes } from "../../wire/frames.ts";
import { type FrameParser, token } from "../../wire/parser.ts";
import type { Message } from "../messages/message.ts";
import type { Outbox } from "../output/mod.ts";

/** A plain reply to an inbox needs no line: it is the usual message, and no server acts on an inbox. */
export function writeProvenance(outbox: Outbox, { provenance, buffer, subjectStart, subjectEnd }: Message): void {
  if (provenance === undefined) return;
  const { kind, sources } = provenance;
  if (kind === "reply" && sources.length === 0 && isInboxAt(buffer, subjectStart, subjectEnd)) return;
  const line = latin1Bytes(byteText`PROV ${joinBytes([byteTextOf(kind), ...sources], byteText` `)}\r\n`);
  outbox.reserve(line.length);
  outbox.buffer.set(line, outbox.length);
  outbox.length += line.length;
}

/** A kind of a later release counts as internal, which reaches the fewest recipients. */
export function readProvenance(parser: FrameParser): Provenance {
  const sources = Array.from({ length: parser.tokenCount - 1 }, (_, i) => token(parser, i + 1));
  const kind: string = token(parser, 0);
  return { kind: kind === "muted" || kind === "reply" ? kind : "internal", sources };
}
