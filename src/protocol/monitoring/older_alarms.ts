/** Releases up to 1.7 report an alarm as a text alone. The patterns match their wording, and never need to change. */
import type { Alarm, AlarmKind } from "./alarms.ts";

const PATTERNS: readonly (readonly [AlarmKind, RegExp])[] = [
  ["certificate_expiring", /^configuration: .* in ".*" expires on /],
  ["certificate_invalid", /^configuration: .* in ".*" (has expired on|is not valid before) |^the certificate /],
  ["configuration", /^configuration: /],
  ["disk_filling", /^at its present growth, /],
  ["leaf_loop", /^the leaf remote .* is not connected: .*Loop detected/],
  ["leaf_certificate", /^the leaf remote .*TLS handshake error: .*certificate/],
  ["leaf_disconnected", /^the leaf remote /],
  ["leaf_dropping", /^the leaf connection with .* has dropped /],
  ["restore_mode", /^the flag -restore_mode /],
  ["connections_near", /^the clients are near max_connections /],
  ["lame_duck", /^lame duck mode /],
  ["leaf_shared_domain", /^unrelated leaf nodes /],
  ["route_down", /^node .* cannot reach node /],
  ["node_silent", /^node .* has been silent /],
  ["store_full", /^(nothing can be stored|publishes are refused): .*no space/i],
  ["store_failed", /^nothing can be stored/],
  ["disk_low", /left on the disk of |no space|^the disk of node .* is (almost )?full/i],
  ["memory_low", /^the memory budget /],
  ["disk_slow", /^the disk of node .* is slow/],
  ["log_distrusted", /^node .* does not vote/],
  ["state_differs", /^the state of node .* differs/],
  ["clocks_differ", /^the clocks? of nodes? /],
  ["two_voters", /^The cluster has 2 voters/],
  ["even_voters", /^The cluster has \d+ voters/],
  ["dead_letter_refused", / cannot become a dead letter /],
  ["missed", / removed from .* before delivery to /],
];

/** Returns the alarm with this text among `details`. An older release sends none, so its text is parsed. */
export function alarmOf(text: string, details: readonly Alarm[] = []): Alarm {
  const known = details.find((each) => each.text === text);
  if (known !== undefined) return known;
  const rest = text.replace(/^node ".*?": /, "");
  const [kind = "other"] = PATTERNS.find(([, pattern]) => pattern.test(rest)) ?? [];
  const node = /^node "(.*?)"[: ]/.exec(text)?.[1]?.replace(/\\(["\\])/g, "$1");
  return { kind, text, ...node !== undefined && { node } };
}
