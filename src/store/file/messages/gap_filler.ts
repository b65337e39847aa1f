/** The content of a placeholder message that fills a sequence gap: only MsgProto field 2, the channel name. */
import { writeVarint } from "../../../protocol/bytes/varint.ts";

const SUBJECT_TAG = 0x12;

export function gapFiller(channel: string): Uint8Array {
  const subject = new TextEncoder().encode(channel);
  const head = new Uint8Array(6);
  head[0] = SUBJECT_TAG;
  const headLength = writeVarint(head, 1, subject.length);
  const filler = new Uint8Array(headLength + subject.length);
  filler.set(head.subarray(0, headLength));
  filler.set(subject, headLength);
  return filler;
}
