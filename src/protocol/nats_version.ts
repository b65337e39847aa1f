/** The nats-server releases that the embedded server reports as its version. */

/** The release in the Go streaming server that this one replaces. */
export const CORE_NATS_VERSION = "2.9.24";
/** Reported with JetStream on, because JetStream clients choose features by version. */
export const JETSTREAM_NATS_VERSION = "2.14.0";

/** Whether `version` precedes `other`. A text without three numbers precedes every release. */
export function isOlderVersion(version: string, other: string): boolean {
  const [own, wanted] = [version, other].map((text) => (/(\d+)\.(\d+)\.(\d+)/.exec(text)?.slice(1) ?? []).map(Number));
  const at = wanted!.findIndex((number, index) => number !== own![index]);
  return at >= 0 && (own![at] ?? -1) < wanted![at]!;
}
