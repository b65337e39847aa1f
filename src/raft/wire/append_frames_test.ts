import assert from "node:assert/strict";
import fc from "fast-check";
import { Malformed } from "../../protocol/bytes/varint.ts";
import { joined } from "../../protocol/bytes/bytes.ts";
import type { Append, AppendReply, Entry } from "../core/mod.ts";
import {
  decodeAppendFrame,
  encodeAppendFrame,
  FRAME_ENTRIES_MAX,
  isAppendFrame,
  LinkAddressing,
} from "./append_frames.ts";
import { READ_FRAME_BYTES } from "./read_frames.ts";
import { encodeMessage, NO_BOOT } from "./wire_format.ts";

const envelope = { clusterId: "test", fromBoot: "0123456789abcdef", toBoot: NO_BOOT, maxPayload: 1_048_576 };
const header = { from: "a", incarnation: "1", to: "b", expected: "2", identity: "c", founders: "", term: 3 };
const addressing = new LinkAddressing(envelope, header);
const reply: AppendReply = { ...header, kind: "append reply", match: 5, disk: "low" };

function appendOf(payloads: readonly Uint8Array[], numbers: readonly number[] = []): Append {
  const [term = 3, sequence = 1, prevIndex = 4, prevTerm = 2, commit = 4, comparison = 0] = numbers;
  const entries = payloads.map((payload, i): Entry => {
    const place = { index: prevIndex + 1 + i, term };
    return payload.length === 0 ? { kind: "no-op", ...place } : { kind: "operations", ...place, payload };
  });
  return { ...header, kind: "append", term, sequence, prevIndex, prevTerm, commit, comparison, entries };
}

function frameOf(message: Append | AppendReply): Uint8Array {
  return joined(encodeAppendFrame(message, addressing));
}

Deno.test("a frame carries an append or its reply, and is told from the other formats", () => {
  const number = fc.oneof(fc.nat(), fc.maxSafeNat());
  const payloads = fc.array(fc.uint8Array({ maxLength: 50 }));
  const property = fc.property(payloads, fc.array(number, { minLength: 6 }), number, (payloads, numbers, match) => {
    for (const message of [appendOf(payloads, numbers), { ...reply, match }]) {
      const frame = frameOf(message);
      assert.deepEqual(decodeAppendFrame(frame, addressing), message);
      assert.ok(isAppendFrame(frame) && frame.length !== READ_FRAME_BYTES);
      assert.ok(!isAppendFrame(encodeMessage(message, envelope)));
    }
  });
  fc.assert(property, { seed: 1, numRuns: 100 });
});

Deno.test("a frame that is cut off or has a wrong bit is refused", () => {
  for (const frame of [frameOf(reply), frameOf(appendOf([Uint8Array.of(1, 2), Uint8Array.of(3)]))]) {
    for (let at = 0; at < frame.length; at++) {
      assert.throws(() => decodeAppendFrame(frame.slice(0, at), addressing), Malformed);
      const changed = frame.map((byte, i) => i === at ? byte ^ 1 : byte);
      assert.throws(() => decodeAppendFrame(changed, addressing), Malformed);
    }
  }
});

Deno.test("a frame is neither written for another addressing nor read with one", () => {
  for (const field of ["from", "incarnation", "to", "expected", "identity", "founders"]) {
    const other = { ...reply, [field]: "other" };
    assert.ok(!addressing.isOf(envelope, other));
    assert.throws(() => decodeAppendFrame(frameOf(reply), new LinkAddressing(envelope, other)), Malformed);
  }
  for (const field of ["fromBoot", "toBoot"]) {
    const other = { ...envelope, [field]: "f".repeat(16) };
    assert.ok(!addressing.isOf(other, reply));
    assert.throws(() => decodeAppendFrame(frameOf(reply), new LinkAddressing(other, reply)), Malformed);
  }
  assert.ok(!addressing.covers({ ...reply, expected: "" }, NO_BOOT));
  assert.ok(addressing.covers(reply, NO_BOOT));
  assert.ok(!addressing.covers(reply, "f".repeat(16)));
});

Deno.test("a frame takes a limited number of entries", () => {
  const withEntries = (length: number) => appendOf(Array.from({ length }, () => Uint8Array.of(1)));
  const longest = withEntries(FRAME_ENTRIES_MAX);
  assert.deepEqual(decodeAppendFrame(frameOf(longest), addressing), longest);
  assert.ok(!addressing.covers(withEntries(FRAME_ENTRIES_MAX + 1), NO_BOOT));
});
