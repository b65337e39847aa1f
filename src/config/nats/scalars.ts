/** Reads a top-level NATS key that its row describes fully: a string, a boolean, a number or a duration. */
import { goDuration } from "../../protocol/measures.ts";
import { messageOf } from "../../protocol/errors.ts";
import { type Entry, parseDuration } from "../language/mod.ts";
import type { Options } from "../options.ts";
import { type OptionRow, setField } from "../rows/mod.ts";
import type { NatsProblems } from "./problems.ts";

export function readScalar(row: OptionRow, entry: Entry, options: Options, problems: NatsProblems): void {
  if (row.field === undefined) return;
  const value = readValue(row, entry, problems);
  if (value !== undefined) setField(options, row.field, value);
  if (row.field === "nats.maxConnections" && value === 0) options.nats.zeroConnections = "default";
}

function readValue(row: OptionRow, entry: Entry, problems: NatsProblems): string | boolean | number | undefined {
  if (row.kind === "bool") return problems.boolean(entry);
  if (row.kind === "string") return problems.string(entry);
  const key = entry.key.toLowerCase();
  const given = row.kind === "duration" ? readDuration(row, key, entry, problems) : problems.integer(entry);
  if (given === undefined) return undefined;
  const value = typeof given === "bigint" ? Number(given) / 1e6 : given;
  const { min = -Infinity, max = Infinity, belowMin = () => `${key} value can not be negative` } = row;
  if (value >= min && value <= max) return value;
  const shown = typeof given === "bigint" ? goDuration(given) : String(given);
  problems.error(entry, value > max ? `${key} value is too big` : belowMin(shown));
  return undefined;
}

/** Returns nanoseconds. */
function readDuration(row: OptionRow, key: string, entry: Entry, problems: NatsProblems): bigint | undefined {
  if (row.takesSeconds && typeof entry.value !== "string") {
    problems.warn(entry, `invalid use of field "${key}": ${key} should be converted to a duration`);
    if (typeof entry.value === "bigint") return entry.value * 1_000_000_000n;
    problems.wrongType(entry, "int64");
    return undefined;
  }
  const text = problems.string(entry);
  if (text === undefined) return undefined;
  try {
    return parseDuration(text);
  } catch (cause) {
    problems.error(entry, `error parsing ${key}: ${messageOf(cause)}`);
    return undefined;
  }
}
