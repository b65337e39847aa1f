/**
 * The line `PROV kind [source…]`, which describes the next message. Only a peer that has announced it gets one.
 *
 * A sender with a limited reach has two lines: `PROV from stream.consumer [zone…]`, and then `PROV reply`. Release 1.7.0
 * observes only the last line before a message, and so keeps such a message from all streams and devices.
 */
import { byteText, byteTextOf, joinBytes } from "../../../protocol/bytes/byte_text.ts";
import { isInboxAt, type Provenance, sentBy } from "../../../protocol/provenance.ts";
import { zonesIn } from "../../../protocol/reach.ts";
import { latin1Bytes, readable } from "../../wire/frames.ts";
import { type FrameParser, token } from "../../wire/parser.ts";
import type { Message } from "../messages/message.ts";
import type { Outbox } from "../output/mod.ts";

/** No name of a stream or consumer is longer. */
const NAME_MAX = 255;

/** A plain reply to an inbox needs no line: it is the usual message, and no server acts on an inbox. */
export function writeProvenance(outbox: Outbox, message: Message, provenance: Provenance | undefined): void {
  if (provenance === undefined) return;
  const { kind, sources, sender } = provenance;
  if (sender !== undefined) {
    writeLine(outbox, ["from", `${sender.stream}.${sender.consumer}`, ...sender.zones].map((each) => byteTextOf(each)));
    return writeLine(outbox, [byteText`reply`]);
  }
  const { buffer, subjectStart, subjectEnd } = message;
  if (kind === "reply" && sources.length === 0 && isInboxAt(buffer, subjectStart, subjectEnd)) return;
  writeLine(outbox, [byteTextOf(kind), ...sources]);
}

function writeLine(outbox: Outbox, words: Provenance["sources"]): void {
  const line = latin1Bytes(byteText`PROV ${joinBytes(words, byteText` `)}\r\n`);
  outbox.reserve(line.length);
  outbox.buffer.set(line, outbox.length);
  outbox.length += line.length;
}

/**
 * `previous`: what an earlier line has said about the same message. A kind of a later release counts as internal, which
 * reaches the fewest recipients.
 */
export function readProvenance(parser: FrameParser, previous: Provenance | undefined): Provenance {
  const kind: string = token(parser, 0);
  const words = Array.from({ length: parser.tokenCount - 1 }, (_, i) => token(parser, i + 1));
  if (kind === "reply" && words.length === 0 && previous?.sender !== undefined) return previous;
  if (kind !== "from") return { kind: kind === "muted" || kind === "reply" ? kind : "internal", sources: words };
  const [names = byteText``, ...zones] = words;
  const [stream = "", consumer = ""] = readable(names).split(".", 2).map((name) => name.slice(0, NAME_MAX));
  return sentBy({ stream, consumer, zones: zonesIn(zones.join(" ")) });
}
