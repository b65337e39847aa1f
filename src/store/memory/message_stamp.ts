/**
 * A timestamp in the two forms in which it is stored: as MsgProto field 5 and as two 32-bit halves. Computed once a
 * batch.
 */
import { writeVarint64 } from "../../protocol/bytes/varint.ts";
import type { Nanos } from "../../protocol/units.ts";

const FIELD_5_VARINT = 0x28;

export class MsgStamp {
  time: Nanos = 0n;
  low = 0;
  high = 0;
  /** The encoded field is `bytes[0, length)`; nothing for time 0. */
  readonly bytes = new Uint8Array(11);
  length = 0;

  /** Messages of one batch have the same time or consecutive ones, so most calls convert no BigInt. */
  set(time: Nanos): void {
    if (time === this.time) return;
    if (this.length > 0 && (this.bytes[1]! & 0x7f) < 0x7f && time === this.time + 1n) {
      this.time = time;
      this.low++;
      this.bytes[1]!++;
      return;
    }
    this.time = time;
    // The signed form is always a V8 small integer, and has the same bits in an index entry.
    this.low = Number(BigInt.asIntN(32, time));
    this.high = Number(BigInt.asUintN(32, time >> 32n));
    this.bytes[0] = FIELD_5_VARINT;
    this.length = time === 0n ? 0 : writeVarint64(this.bytes, 1, time);
  }
}
