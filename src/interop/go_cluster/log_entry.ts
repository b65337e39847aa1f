/** One entry of a Go node's log: a MessagePack map. */
// deno-lint-ignore-file no-import-prefix
// The package's main entry point is CommonJS, which takes twice as long to load.
// @ts-types="npm:@msgpack/msgpack@3.1.3"
import { Decoder } from "npm:@msgpack/msgpack@3.1.3/dist.esm/index.mjs";
import { messageOf } from "../../protocol/errors.ts";
import { isObject } from "../../protocol/json/unchecked_fields.ts";
import { Malformed } from "../../protocol/bytes/varint.ts";

/** The entry types. The Go server never wrote the deprecated membership types. */
export const EntryType = { command: 0, noOp: 1, barrier: 4, configuration: 5 } as const;

export interface LogEntry {
  readonly index: number;
  readonly term: number;
  readonly type: number;
  /** A view; empty if the entry has no data. */
  readonly data: Uint8Array;
}

/** A member as a configuration names it. */
export interface Server {
  readonly id: string;
  readonly address: string;
  /** 0: voter, 1: non-voter, 2: staging. */
  readonly suffrage: number;
}

const NOTHING = new Uint8Array(0);

/** A decoder allocates an array by the length that the data claims. An entry has none, and a configuration has one. */
const ENTRY_LIMITS = { maxArrayLength: 0 } as const;
const CONFIGURATION_LIMITS = { maxArrayLength: 256 } as const;

/** Throws Malformed. */
export function readLogEntry(bytes: Uint8Array): LogEntry {
  const { Index, Term, Type, Data } = mapOf(decode(bytes, ENTRY_LIMITS));
  return { index: numberOf(Index), term: numberOf(Term), type: numberOf(Type), data: bytesOf(Data) };
}

/** The members that an entry of type configuration names. Throws Malformed. */
export function readConfiguration(data: Uint8Array): Server[] {
  const { Servers } = mapOf(decode(data, CONFIGURATION_LIMITS));
  if (!Array.isArray(Servers) || Servers.length === 0) throw new Malformed("a configuration without members", 0);
  const textOf = (value: unknown) => new TextDecoder().decode(bytesOf(value));
  return Servers.map(mapOf).map(({ ID, Address, Suffrage }) => {
    return { id: textOf(ID), address: textOf(Address), suffrage: numberOf(Suffrage) };
  });
}

/** The Go server writes bytes as strings, so strings are returned as views. */
function decode(bytes: Uint8Array, limits: { readonly maxArrayLength: number }): unknown {
  try {
    return new Decoder({ ...limits, rawStrings: true }).decode(bytes);
  } catch (error) {
    throw new Malformed(messageOf(error), 0);
  }
}

function mapOf(value: unknown): Record<string, unknown> {
  if (isObject(value) && !(value instanceof Uint8Array)) return value;
  throw new Malformed("a value is not a map", 0);
}

function numberOf(value: unknown = 0): number {
  if (typeof value === "number" && Number.isSafeInteger(value) && value >= 0) return value;
  throw new Malformed("a value is not a number from 0 to 2^53", 0);
}

function bytesOf(value: unknown): Uint8Array {
  if (value === undefined || value === null) return NOTHING;
  if (value instanceof Uint8Array) return value;
  throw new Malformed("a value is not text or bytes", 0);
}
