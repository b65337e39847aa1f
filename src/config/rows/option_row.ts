/** The row type: it defines an option's names, default, bounds, behaviour in a reload, help line and documentation. */
import type { Options } from "../options.ts";
import type { NatsMqttOptions } from "../nats_options.ts";

export const SECOND = 1_000;

/** Dotted paths of the values in {@link Options}, e.g. `streaming.limits.maxBytes`. */
export type OptionField = Leaf<Options> | `nats.mqtt.${keyof NatsMqttOptions}`;

type Leaf<T> = {
  [K in keyof T & string]: T[K] extends readonly unknown[] ? K : T[K] extends object ? `${K}.${Leaf<T[K]>}` : K;
}[keyof T & string];

type ValueAt<T, Path> = Path extends `${infer K extends keyof T & string}.${infer Rest}`
  ? ValueAt<NonNullable<T[K]>, Rest>
  : T[Path & keyof T];

/**
 * How a value is written, and its type in {@link Options}.
 * - `duration` is kept in milliseconds, `age` in nanoseconds (`bigint`).
 * - `size` is an integer that may have a suffix; as a flag it is text of the configuration language.
 * - `strings` is an array in files, comma separated as a flag.
 * - `special` is read by code of its own.
 */
export type ValueKind = "string" | "bool" | "int" | "size" | "duration" | "age" | "strings" | "special";

/** The block of a file that a key belongs to. */
export type KeyGroup =
  | "streaming"
  | "streaming.tls"
  | "streaming.store_limits"
  | "streaming.store_limits.channels"
  | "streaming.file_options"
  | "streaming.sql_options"
  | "streaming.cluster"
  | "nats"
  | "nats.authorization"
  | "nats.authorization.users"
  | "nats.permissions"
  | "nats.accounts"
  | "nats.jetstream"
  | "nats.tls"
  | "nats.cluster"
  | "nats.cluster.authorization"
  | "nats.leafnodes"
  | "nats.leafnodes.authorization"
  | "nats.leafnodes.remotes"
  | "nats.mqtt"
  | "nats.mqtt.authorization"
  | "nats.mqtt.bridges"
  | "nats.mqtt.fleet"
  | "nats.websocket"
  | "nats.websocket.authorization";

/** The sections of the help text, in order. Except for the first, they are the Go server's. */
export const HELP_SECTIONS = [
  "JetStream Options",
  "Streaming Server Options",
  "Streaming Server Clustering Options",
  "Streaming Server File Store Options",
  "Streaming Server SQL Store Options",
  "Streaming Server TLS Options",
  "Streaming Server Logging Options",
  "Embedded NATS Server Options",
  "Logging Options",
  "Authorization Options",
  "TLS Options",
  "NATS Clustering Options",
  "Common Options",
] as const;

export type HelpSection = (typeof HELP_SECTIONS)[number];

/**
 * What a reload does if a NATS option has changed.
 * - `applied` logs `key = value`, and `reopens log` also sets the server's log up again.
 * - `appliedAs` logs this text, without the value.
 * - `refusedAs` refuses the reload under nats-server's name of the option. `hidesDefault` shows the default as empty.
 */
export type Reload =
  | "applied"
  | "reopens log"
  | { readonly appliedAs: string }
  | { readonly refusedAs: string; readonly hidesDefault?: true };

/**
 * `field` is where the value is kept. It is absent for requests such as `-help` and for keys of repeated blocks. A row
 * with a field has a `default` of that field's type, unless the field is optional.
 */
export type OptionRow =
  & RowDetails
  & ({ [F in OptionField]: { readonly field: F } & Default<ValueAt<Options, F>> }[OptionField] | NoField);

type Default<T> = undefined extends T ? { readonly default?: T } : { readonly default: T };
type NoField = { readonly field?: never; readonly default?: never };

interface RowDetails {
  readonly kind: ValueKind;
  /** The type for the documentation if {@link kind} does not determine it, e.g. `string or list`. */
  readonly type?: string;
  /** Names without dashes; the documented one is last. */
  readonly flags?: readonly string[];
  readonly group?: KeyGroup;
  /** Lower-case keys; the documented one is first. */
  readonly keys?: readonly string[];
  /** The section of the help text; absent: the option is not listed. */
  readonly section?: HelpSection;
  /** A one-line description. */
  readonly help: string;
  /** Further documentation: effects and edge cases. */
  readonly more?: string;
  /** The option has no effect. It is accepted for old command lines and files, but not advertised; `help` says why. */
  readonly idle?: true;
  /** The documented default, if it does not follow from {@link field}. */
  readonly defaultText?: string;
  /** The placeholder in the help text, if the kind does not determine it. */
  readonly placeholder?: string;
  /** As in the Go server, the field is 0 or empty while flags and files are read, and the default replaces that value. */
  readonly zeroIsDefault?: true;
  /** The bounds of a top-level NATS key in a file, in the unit of its field. */
  readonly min?: number;
  readonly max?: number;
  /** Returns nats-server's error for a value below `min`, if that is not the usual one. */
  readonly belowMin?: (value: string) => string;
  /** A duration may be a plain number of seconds, with a warning. */
  readonly takesSeconds?: true;
  /** Absent: a NATS option is adopted without a log line, and a streaming option waits for the next start. */
  readonly reload?: Reload;
  /** The field is one of `NatsLimits`, which the embedded server receives as they are. */
  readonly isLimit?: true;
  /** Returns the start error for an invalid effective value, or `undefined` if it is valid. */
  readonly check?: (value: never) => string | undefined;
}

/** The value at a path. */
export function getField(options: Options, field: OptionField): unknown {
  let value: unknown = options;
  for (const part of field.split(".")) value = (value as Record<string, unknown>)[part];
  return value;
}

/** Sets the value at a path, and creates missing blocks. The caller must ensure that its type matches the row's kind. */
export function setField(options: Options, field: OptionField, value: unknown): void {
  const parts = field.split(".");
  const last = parts.pop() as string;
  let target: unknown = options;
  for (const part of parts) target = (target as Record<string, unknown>)[part] ??= {};
  (target as Record<string, unknown>)[last] = value;
}

/** Returns the identifier of a flag's setting, which its aliases share. */
export function settingOf(row: OptionRow): string {
  return row.field ?? `flag.${row.flags?.at(-1) ?? row.keys?.[0] ?? ""}`;
}
