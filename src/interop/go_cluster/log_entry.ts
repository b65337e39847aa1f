/** One entry of a Go node's log: a MessagePack map. */
import { Malformed } from "../../protocol/bytes/varint.ts";
import { PackReader } from "./message_pack.ts";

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

/** Throws Malformed. */
export function readLogEntry(bytes: Uint8Array): LogEntry {
  const reader = new PackReader(bytes);
  let index = 0;
  let term = 0;
  let type = 0;
  let data: Uint8Array = NOTHING;
  for (let left = reader.map(); left > 0; left--) {
    const key = reader.raw();
    // Only Index, Term, Type and Data are needed. Keys are compared as bytes, because there may be a million entries.
    const isIndex = key.length === 5 && key[0] === 0x49;
    const isFour = key.length === 4;
    if (isIndex) index = reader.number();
    else if (isFour && key[0] === 0x44) data = reader.raw();
    else if (isFour && key[0] === 0x54 && key[1] === 0x65) term = reader.number();
    else if (isFour && key[0] === 0x54 && key[1] === 0x79) type = reader.number();
    else reader.skip();
  }
  return { index, term, type, data };
}

/** The members that an entry of type configuration names. Throws Malformed. */
export function readConfiguration(data: Uint8Array): Server[] {
  const reader = new PackReader(data);
  const servers: Server[] = [];
  for (let left = reader.map(); left > 0; left--) {
    if (reader.text() !== "Servers") {
      reader.skip();
      continue;
    }
    for (let count = reader.array(); count > 0; count--) servers.push(readServer(reader));
  }
  if (servers.length === 0) throw new Malformed("a configuration without members", 0);
  return servers;
}

function readServer(reader: PackReader): Server {
  const server = { id: "", address: "", suffrage: 0 };
  for (let left = reader.map(); left > 0; left--) {
    const key = reader.text();
    if (key === "ID") server.id = reader.text();
    else if (key === "Address") server.address = reader.text();
    else if (key === "Suffrage") server.suffrage = reader.number();
    else reader.skip();
  }
  return server;
}
