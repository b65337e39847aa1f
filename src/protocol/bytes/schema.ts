/**
 * Protobuf (proto3), declared once: a declaration gives the type, the encoder and the decoder of a message. Writers emit
 * fields in ascending number and omit zero and empty values; readers skip unknown fields and accept any order. Text that is
 * not UTF-8 is read with replacement characters, never refused: the Go server takes it, too.
 *
 *     const Ping = message({ connId: bytes(1) });
 *     type Ping = Message<typeof Ping>;
 *     Ping.encode({ connId });  Ping.decode(payload);
 * A protobuf library would need generated code, and a new version of it could change the bytes that are stored.
 */
import type { Steps } from "../steps.ts";
import { decodeText, encodeText } from "./text.ts";
import { Malformed, varint64Length, varintLength, VarintReader, writeVarint, writeVarint64 } from "./varint.ts";

const VARINT = 0;
const LENGTH_DELIMITED = 2;
const NOTHING = new Uint8Array(0);
const DECODED_AT_ONCE = 32 * 1024;

/** How one field is written and read. `T` is its type in the message. */
interface Field<T> {
  readonly number: number;
  readonly wireType: number;
  /** Returns the default value; a new object if it is mutable. */
  empty(): T;
  /** Size of the field with its tag; 0 when it is omitted. */
  size(value: T): number;
  write(value: T, into: Uint8Array, at: number): number;
  /** Reads one occurrence. `previous` is the result of earlier occurrences. */
  read(reader: VarintReader, bytes: Uint8Array, end: number, previous: T): T;
  /** As {@link read}, for a field that holds messages. */
  readInSteps?(reader: VarintReader, bytes: Uint8Array, end: number, previous: T): Steps<T>;
}

// deno-lint-ignore no-explicit-any -- a declaration holds fields of any type; `Message` takes them apart again
type Fields = Record<string, Field<any>>;

/** A declared message: see the head of this file. */
export interface Declared<F extends Fields> {
  encode(value: Partial<Values<F>>): Uint8Array;
  /** Throws Malformed. */
  decode(bytes: Uint8Array, start?: number, end?: number): Values<F>;
  /** As {@link decode}, with a step for about every {@link DECODED_AT_ONCE} bytes, also within nested messages. */
  decodeInSteps(bytes: Uint8Array, start?: number, end?: number): Steps<Values<F>>;
  /** `value` with every missing field empty. */
  complete(value: Partial<Values<F>>): Values<F>;
  /** Encoded size in bytes. */
  size(value: Partial<Values<F>>): number;
  /** Encodes at `at` and returns the offset after the message. `into` must have space for {@link size} bytes. */
  encodeInto(value: Partial<Values<F>>, into: Uint8Array, at: number): number;
}

type Values<F extends Fields> = { -readonly [K in keyof F]: F[K] extends Field<infer T> ? T : never };

/** The type of the values of a declared message. */
export type Message<D> = D extends Declared<infer F> ? Values<F> : never;

/** Declares a message. Field numbers must ascend. */
export function message<F extends Fields>(fields: F): Declared<F> {
  const names = Object.keys(fields);
  const list = names.map((name) => fields[name]!);
  const byNumber = new Map(list.map((field, i) => [field.number, i]));
  type V = Record<string, unknown>;

  function size(value: V): number {
    let total = 0;
    for (let i = 0; i < list.length; i++) {
      const field = value[names[i]!];
      if (field !== undefined) total += list[i]!.size(field);
    }
    return total;
  }

  function encodeInto(value: V, into: Uint8Array, at: number): number {
    for (let i = 0; i < list.length; i++) {
      const field = value[names[i]!];
      if (field !== undefined && list[i]!.size(field) > 0) at = list[i]!.write(field, into, at);
    }
    return at;
  }

  function complete(value: V): V {
    const all: V = {};
    for (let i = 0; i < list.length; i++) all[names[i]!] = value[names[i]!] ?? list[i]!.empty();
    return all;
  }

  function decode(bytes: Uint8Array, start = 0, end = bytes.length): V {
    const value = complete({});
    const reader = new VarintReader();
    reader.reset(bytes, start, end);
    while (!reader.done) {
      const i = readTag(reader, list, byNumber);
      if (i !== undefined) value[names[i]!] = list[i]!.read(reader, bytes, end, value[names[i]!]);
    }
    return value;
  }

  function* decodeInSteps(bytes: Uint8Array, start = 0, end = bytes.length): Steps<V> {
    const value = complete({});
    const reader = new VarintReader();
    reader.reset(bytes, start, end);
    for (let stepEnd = start + DECODED_AT_ONCE; !reader.done;) {
      const i = readTag(reader, list, byNumber);
      if (i === undefined) continue;
      const field = list[i]!, previous = value[names[i]!];
      value[names[i]!] = field.readInSteps === undefined
        ? field.read(reader, bytes, end, previous)
        : yield* field.readInSteps(reader, bytes, end, previous);
      if (reader.at < stepEnd) continue;
      stepEnd = reader.at + DECODED_AT_ONCE;
      yield;
    }
    return value;
  }

  const declared = {
    size,
    complete,
    decode,
    decodeInSteps,
    encodeInto,
    encode(value: V): Uint8Array {
      const bytes = new Uint8Array(size(value));
      encodeInto(value, bytes, 0);
      return bytes;
    },
  };
  return declared as unknown as Declared<F>;
}

/** Returns the index of the next field in `list`. An unknown field is skipped, and has no index. */
function readTag(
  reader: VarintReader,
  list: readonly Field<unknown>[],
  byNumber: ReadonlyMap<number, number>,
): number | undefined {
  const tag = reader.readNumber();
  if (tag < 8) throw new Malformed("field number 0", reader.at);
  const index = byNumber.get(Math.floor(tag / 8));
  if (index === undefined) reader.skip(tag & 7);
  else if (list[index]!.wireType !== (tag & 7)) {
    throw new Malformed(`wire type ${tag & 7} for field ${list[index]!.number}`, reader.at);
  }
  return index;
}

function tagLength(number: number): number {
  return varintLength(number * 8);
}

function lengthDelimitedSize(number: number, length: number): number {
  return tagLength(number) + varintLength(length) + length;
}

function readLength(reader: VarintReader, end: number): number {
  const length = reader.readNumber();
  if (reader.at + length > end) throw new Malformed("field ends early", reader.at);
  return length;
}

/** Returns the UTF-8 length of a text without encoding it. */
function utf8Length(text: string): number {
  let length = text.length;
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i);
    if (code < 0x80) continue;
    if (code < 0x800) length += 1;
    else if (code >= 0xd800 && code < 0xdc00 && isLowSurrogate(text.charCodeAt(i + 1))) {
      length += 2;
      i++;
    } else length += 2;
  }
  return length;
}

function isLowSurrogate(code: number): boolean {
  return code >= 0xdc00 && code < 0xe000;
}

export function string(number: number): Field<string> {
  return {
    number,
    wireType: LENGTH_DELIMITED,
    empty: () => "",
    size: (value) => value === "" ? 0 : lengthDelimitedSize(number, utf8Length(value)),
    write(value, into, at) {
      at = writeVarint(into, at, number * 8 + LENGTH_DELIMITED);
      const length = utf8Length(value);
      at = writeVarint(into, at, length);
      encodeText(value, into, at);
      return at + length;
    },
    read(reader, bytes, end) {
      const length = readLength(reader, end);
      const text = decodeText(bytes, reader.at, reader.at + length);
      reader.at += length;
      return text;
    },
  };
}

/** A bytes field. Decoding returns a copy. */
export function bytes(number: number): Field<Uint8Array> {
  return {
    number,
    wireType: LENGTH_DELIMITED,
    empty: () => NOTHING,
    size: (value) => value.length === 0 ? 0 : lengthDelimitedSize(number, value.length),
    write(value, into, at) {
      at = writeVarint(into, at, number * 8 + LENGTH_DELIMITED);
      at = writeVarint(into, at, value.length);
      into.set(value, at);
      return at + value.length;
    },
    read(reader, from, end) {
      const length = readLength(reader, end);
      const copy = from.slice(reader.at, reader.at + length);
      reader.at += length;
      return copy;
    },
  };
}

/** A large bytes field. Decoding returns a view of the encoded message. */
export function bytesView(number: number): Field<Uint8Array> {
  return {
    ...bytes(number),
    read(reader, from, end) {
      const length = readLength(reader, end);
      return from.subarray(reader.at, reader.at += length);
    },
  };
}

/** uint64 as a `number` below 2^53: larger ones are Malformed. */
export function uint64(number: number): Field<number> {
  return {
    number,
    wireType: VARINT,
    empty: () => 0,
    size: (value) => value === 0 ? 0 : tagLength(number) + varintLength(value),
    write: (value, into, at) => writeVarint(into, writeVarint(into, at, number * 8), value),
    read: (reader) => reader.readNumber(),
  };
}

/** uint64 as a `number`, clamped to 2^53 - 1. For fields that clients set to the maximum to mean "unlimited". */
export function uint64Capped(number: number): Field<number> {
  return {
    ...uint64(number),
    read: (reader) => Math.min(Number(BigInt.asUintN(64, reader.readInt64())), Number.MAX_SAFE_INTEGER),
  };
}

/** uint32; wider values are truncated to 32 bits, as protobuf specifies. */
export function uint32(number: number): Field<number> {
  return {
    ...uint64(number),
    read: (reader) => Number(BigInt.asUintN(32, reader.readInt64())),
  };
}

export function int64(number: number): Field<bigint> {
  return {
    number,
    wireType: VARINT,
    empty: () => 0n,
    size: (value) => value === 0n ? 0 : tagLength(number) + varint64Length(value),
    write: (value, into, at) => writeVarint64(into, writeVarint(into, at, number * 8), value),
    read: (reader) => reader.readInt64(),
  };
}

/** int32 and enums: a negative number takes 10 bytes; wider values are truncated to 32 bits. */
export function int32(number: number): Field<number> {
  return {
    number,
    wireType: VARINT,
    empty: () => 0,
    size: (value) => value === 0 ? 0 : tagLength(number) + (value < 0 ? 10 : varintLength(value)),
    write: (value, into, at) => writeVarint64(into, writeVarint(into, at, number * 8), BigInt(value)),
    read: (reader) => Number(BigInt.asIntN(32, reader.readInt64())),
  };
}

export function bool(number: number): Field<boolean> {
  return {
    number,
    wireType: VARINT,
    empty: () => false,
    size: (value) => value ? tagLength(number) + 1 : 0,
    write: (_value, into, at) => writeVarint(into, writeVarint(into, at, number * 8), 1),
    read: (reader) => reader.readInt64() !== 0n,
  };
}

/** A list of messages, one field occurrence each. */
export function repeated<F extends Fields>(number: number, of: Declared<F>): Field<Values<F>[]> {
  return {
    number,
    wireType: LENGTH_DELIMITED,
    empty: () => [],
    size: (list) => list.reduce((sum, value) => sum + lengthDelimitedSize(number, of.size(value)), 0),
    write(list, into, at) {
      for (const value of list) {
        at = writeVarint(into, at, number * 8 + LENGTH_DELIMITED);
        at = writeVarint(into, at, of.size(value));
        at = of.encodeInto(value, into, at);
      }
      return at;
    },
    read(reader, bytes, end, previous) {
      const length = readLength(reader, end);
      previous.push(of.decode(bytes, reader.at, reader.at + length));
      reader.at += length;
      return previous;
    },
    *readInSteps(reader, bytes, end, previous) {
      const length = readLength(reader, end);
      const start = reader.at;
      reader.at += length;
      previous.push(
        length <= DECODED_AT_ONCE
          ? of.decode(bytes, start, reader.at)
          : yield* of.decodeInSteps(bytes, start, reader.at),
      );
      return previous;
    },
  };
}

/** A list of uint64 below 2^53, written packed. */
export function packed(number: number): Field<number[]> {
  const bodySize = (list: readonly number[]) => list.reduce((sum, value) => sum + varintLength(value), 0);
  return {
    number,
    wireType: LENGTH_DELIMITED,
    empty: () => [],
    size: (list) => list.length === 0 ? 0 : lengthDelimitedSize(number, bodySize(list)),
    write(list, into, at) {
      at = writeVarint(into, at, number * 8 + LENGTH_DELIMITED);
      at = writeVarint(into, at, bodySize(list));
      for (const value of list) at = writeVarint(into, at, value);
      return at;
    },
    read(reader, _bytes, end, previous) {
      const until = readLength(reader, end) + reader.at;
      while (reader.at < until) previous.push(reader.readNumber());
      if (reader.at > until) throw new Malformed("packed list ends early", reader.at);
      return previous;
    },
  };
}
