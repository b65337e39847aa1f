/** Reads and writes the data types of MQTT. */
import { isUtf8 } from "node:buffer";
import type { Offset } from "../units.ts";
import { Reason } from "./packets.ts";

/** A packet violates the protocol. Its connection is closed with `reason`. */
export class BadPacket extends Error {
  override readonly name = "BadPacket";
  constructor(readonly reason: number, message: string) {
    super(message);
  }
}

export function malformed(message: string): never {
  throw new BadPacket(Reason.malformed, message);
}

export function violation(message: string): never {
  throw new BadPacket(Reason.protocolError, message);
}

export function tooMany(limit: number, what: string): never {
  throw new BadPacket(Reason.quotaExceeded, `a packet has more than ${limit} ${what}: send fewer`);
}

export const NOTHING: Uint8Array = new Uint8Array(0);

/** A byte order mark is part of an MQTT string. */
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
const encoder = new TextEncoder();

/** Whether the bytes are an MQTT string: UTF-8 without the null character. */
export function isText(bytes: Uint8Array): boolean {
  return !bytes.includes(0) && isUtf8(bytes);
}

export function textOf(bytes: Uint8Array): string {
  return decoder.decode(bytes);
}

/** Reads the fields in `bytes[at, end)`. Every method throws BadPacket instead of reading beyond `end`. */
export class FieldReader {
  constructor(readonly bytes: Uint8Array, public at: Offset = 0, readonly end: Offset = bytes.length) {}

  get isDone(): boolean {
    return this.at === this.end;
  }

  byte(): number {
    if (this.at >= this.end) malformed("the packet ends inside a field");
    return this.bytes[this.at++] as number;
  }

  short(): number {
    return this.byte() << 8 | this.byte();
  }

  long(): number {
    return this.short() * 0x1_0000 + this.short();
  }

  varint(): number {
    let value = 0;
    for (let shift = 0; shift < 28; shift += 7) {
      const byte = this.byte();
      value |= (byte & 0x7f) << shift;
      if (byte < 0x80) return value;
    }
    return malformed("a variable byte integer has more than four bytes");
  }

  /** Returns a view of the next `length` bytes. */
  take(length: number): Uint8Array {
    if (length > this.end - this.at) malformed("the packet ends inside a field");
    return length === 0 ? NOTHING : this.bytes.subarray(this.at, this.at += length);
  }

  binary(): Uint8Array {
    return this.take(this.short());
  }

  text(): string {
    const bytes = this.binary();
    return isText(bytes) ? textOf(bytes) : malformed("a string is not UTF-8, or has a null character");
  }
}

export function varintSize(value: number): number {
  return value < 0x80 ? 1 : value < 0x4000 ? 2 : value < 0x20_0000 ? 3 : 4;
}

/** Returns the offset after the number. */
export function putVarint(into: Uint8Array, from: Offset, value: number): Offset {
  let at = from;
  let rest = value;
  for (; rest >= 0x80; rest >>>= 7) into[at++] = rest & 0x7f | 0x80;
  into[at++] = rest;
  return at;
}

export function varintBytes(value: number): Uint8Array {
  const bytes = new Uint8Array(varintSize(value));
  putVarint(bytes, 0, value);
  return bytes;
}

/** Returns a string or binary data with its length. It must not exceed 65,535 bytes. */
export function prefixed(value: string | Uint8Array): Uint8Array {
  const bytes = typeof value === "string" ? encoder.encode(value) : value;
  const field = new Uint8Array(2 + bytes.length);
  field.set([bytes.length >> 8, bytes.length]);
  field.set(bytes, 2);
  return field;
}
