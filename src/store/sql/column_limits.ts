/**
 * Checks values against the column sizes before anything is written. One rejected row would fail its whole batch, and
 * in a cluster would block every later message.
 */
import type { ChannelLimits } from "../../ports/store.ts";
import type { Nanos } from "../../protocol/units.ts";

/** Characters of a name: `VARCHAR(1024)`. */
const LONGEST_NAME = 1024;
/** Bytes of a record: a BLOB in MySQL holds 65,535, and the numbers in a record grow. */
const LARGEST_RECORD = 65_000;
const LARGEST_INTEGER = 2 ** 31 - 1;

/** Converts a channel's limits to the values of its row. */
export function limitColumns({ maxMessages, maxBytes, maxAge }: ChannelLimits): [number, number, Nanos] {
  return [Math.min(maxMessages, LARGEST_INTEGER), maxBytes, maxAge];
}

/** Returns why `name` does not fit its column, or `undefined`. */
export function refusalOfNameColumn(what: string, name: string, longest = LONGEST_NAME): string | undefined {
  const refusal = refusalOfName(name, longest);
  return refusal === undefined ? undefined : `${what} ${JSON.stringify(name)} cannot be stored: ${refusal}`;
}

function refusalOfName(name: string, longest: number): string | undefined {
  if (name.includes("\0")) return "a database takes no name with a zero byte";
  const { length } = [...name];
  return length > longest ? `its name has ${length} characters, and the database holds ${longest}` : undefined;
}

/** Returns why an encoded record does not fit its column, or `undefined`. */
export function refusalOfRecordColumn(what: string, { length }: Uint8Array): string | undefined {
  if (length <= LARGEST_RECORD) return undefined;
  return `${what} cannot be stored: its names take ${length} bytes, and the database holds ${LARGEST_RECORD}`;
}
