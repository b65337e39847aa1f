/** Converts library options to command-line arguments, so that the same code parses and checks both. */
import { type OptionRow, rowOfFlag } from "../config/mod.ts";
import { StartFailed } from "../protocol/errors.ts";

/** Flags that do something other than run a server. */
export const COMMAND_FLAGS: readonly string[] = [
  ...["sl", "signal"],
  ...["h", "help", "help_all", "help-all", "help_tls"],
  "check",
  ...["v", "version"],
  ...["cluster_force_members", "cluster_force_delete"],
];

/** For these ports 0 means any free port, as is usual in JavaScript. The command line uses -1. */
const PORTS = ["p", "port", "m", "http_port", "ms", "https_port"];

const DURATION = /^[+-]?(?:0|(?:[\d.]+(?:ns|us|µs|μs|ms|s|m|h))+)$/;
const SIZE = /^-?\d+(?:[kmgtpe]b?)?$/i;

/** Throws {@link StartFailed}, with a remedy, for an unknown name or a value of the wrong type. */
export function argumentsOf(flags: object): string[] {
  return Object.entries(flags).flatMap(([name, value]: [string, unknown]) => {
    if (value === undefined) return [];
    if (COMMAND_FLAGS.includes(name)) {
      throw new StartFailed(`option "${name}" is for the command line: run nats-streaming-server -${name}`);
    }
    const row = rowOfFlag(name);
    if (row === undefined) {
      throw new StartFailed(`there is no option "${name}": use the name of a flag without its dash, e.g. "store"`);
    }
    const wanted = wantedInstead(row, value);
    if (wanted !== undefined) throw new StartFailed(`option "${name}" is ${shown(value)}: give ${wanted}`);
    return [`-${name}=${value === 0 && PORTS.includes(name) ? -1 : value}`];
  });
}

/** Returns the expected type if `value` has another one. */
function wantedInstead({ kind }: OptionRow, value: unknown): string | undefined {
  const isText = typeof value === "string";
  switch (kind) {
    case "bool":
      return typeof value === "boolean" ? undefined : "true or false";
    case "int":
      return Number.isSafeInteger(value) ? undefined : "a whole number";
    case "size":
      return Number.isSafeInteger(value) || (isText && SIZE.test(value))
        ? undefined
        : 'a number of bytes, or one with a unit, e.g. "10MB"';
    case "duration":
    case "age":
      return isText && DURATION.test(value) ? undefined : 'a number with a unit, e.g. "30s"';
    case "strings":
      return Array.isArray(value) && value.every((each) => typeof each === "string") ? undefined : "a list of strings";
    default:
      return isText ? undefined : "a text";
  }
}

function shown(value: unknown): string {
  if (typeof value === "object" && value !== null) return Array.isArray(value) ? "a list" : "an object";
  return typeof value === "string" ? JSON.stringify(value) : String(value);
}
