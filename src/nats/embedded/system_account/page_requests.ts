/** Converts the JSON options of system requests to the parameters of monitoring pages. */
import type { Fields } from "../../../protocol/json/unchecked_fields.ts";

/** The pages by the last token of the subject. */
export const PAGES: ReadonlyMap<string, string> = new Map([
  ["VARZ", "/varz"],
  ["SUBSZ", "/subsz"],
  ["CONNZ", "/connz"],
  ["ROUTEZ", "/routez"],
  ["GATEWAYZ", "/gatewayz"],
  ["LEAFZ", "/leafz"],
  ["ACCOUNTZ", "/accountz"],
  ["JSZ", "/jsz"],
  ["HEALTHZ", "/healthz"],
]);

/** The pages for requests about one account. */
export const ACCOUNT_PAGES: ReadonlyMap<string, string> = new Map([
  ["SUBSZ", "/subsz?subs=1"],
  ["CONNZ", "/connz"],
  ["LEAFZ", "/leafz"],
  ["JSZ", "/jsz"],
  ["INFO", "/accountz"],
  ["STATZ", "/accstatz"],
]);

/** The member of the page that is the reply, for requests that do not get the whole page. */
export const PARTS: ReadonlyMap<string, string> = new Map([["INFO", "account_detail"], ["JSZ", "account_details"]]);

const STATES = ["open", "closed", "any"];
/** Boolean options, and their parameter names. */
const SWITCHES = new Map([
  ...[["auth", "auth"], ["include_unused", "unused"], ["accounts", "accounts"], ["streams", "streams"]] as const,
  ...[["consumer", "consumers"], ["config", "config"], ["leader_only", "leader-only"]] as const,
  ...[["details", "details"], ["raft", "raft"], ["stream_leader_only", "stream-leader-only"]] as const,
]);
const VALUES = [
  "sort",
  "cid",
  "user",
  "acc",
  "offset",
  "limit",
  "test",
  "mqtt_client",
  "internal",
  "filter_subject",
  "stream",
  "consumer",
];

/** `page` may have parameters of its own. */
export function parametersOf(page: string, options: Fields, account?: string): URLSearchParams {
  const query = new URLSearchParams(page.split("?")[1]);
  // Lists include their metadata even if they are empty.
  query.set("whole", "1");
  for (const [name, parameter] of SWITCHES) if (options.isSet(name)) query.set(parameter, "1");
  for (const name of VALUES) {
    const value = options.text(name) || options.number(name);
    if (value !== "" && value !== 0) query.set(name, String(value));
  }
  if (options.isSet("subscriptions_detail")) query.set("subs", "detail");
  else if (options.isSet("subscriptions")) query.set("subs", "1");
  if (options.number("state") > 0) query.set("state", STATES[options.number("state")] ?? "open");
  // A request about one account must not reveal another, whatever its options say.
  if (account !== undefined) query.delete("acc");
  const accounts = account === undefined ? [options.text("account"), ...options.texts("accounts")] : [account];
  for (const name of accounts) if (name !== "") query.append("acc", name);
  return query;
}
