/** Streams and consumers that a configuration file declares, and the check that applying them removes no message. */
import type { StreamConfig } from "./jetstream/mod.ts";

/** A configuration as a JetStream API request carries it. */
export type ApiConfig = Readonly<Record<string, unknown>>;

export interface DeclaredStream {
  /** How the file names it, e.g. `bucket "config"`. */
  readonly label: string;
  readonly name: string;
  readonly config: ApiConfig;
  readonly consumers: readonly { readonly name: string; readonly config: ApiConfig }[];
}

/** What a stream holds. */
export interface StreamUsage {
  readonly messages: number;
  readonly bytes: number;
  /** The age of the oldest message in nanoseconds. */
  readonly oldest: number;
  /** The highest message count of any subject. */
  readonly longestSubject: number;
}

const LIMITS = [
  ["max_msgs", "messages"],
  ["max_bytes", "bytes"],
  ["max_age", "oldest"],
  ["max_msgs_per_subject", "longestSubject"],
] as const;

type Retention = Pick<StreamConfig, (typeof LIMITS)[number][0] | "retention">;

/** Returns whether a limit becomes stricter. A limit of 0 or less is no limit. */
export function isTightened(present: number, wanted: number): boolean {
  return wanted > 0 && (present <= 0 || wanted < present);
}

/** Returns the setting that would remove messages if `wanted` replaced `present`, or `undefined`. */
export function removingSetting(present: Retention, wanted: Retention, usage: StreamUsage): string | undefined {
  if (usage.messages === 0) return undefined;
  if (wanted.retention !== present.retention && wanted.retention !== "limits") return "retention";
  return LIMITS.find(([limit, used]) => isTightened(present[limit], wanted[limit]) && usage[used] > wanted[limit])?.[0];
}
