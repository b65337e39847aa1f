/**
 * The JSON types of user and account claims. `Fields` reads a value of the wrong type as absent, which would silently
 * lift a restriction, so a JWT is checked against these types before any claim is read.
 */
import { isPublicKey, type NkeyKind } from "../../../protocol/accounts/nkeys.ts";
import { isObject } from "../../../protocol/json/unchecked_fields.ts";
import { hasWhitespace, validLiteral } from "../subjects/mod.ts";
import { isAddressRange } from "./address_ranges.ts";
import { isTimeOfDay, isTimeZone } from "./times_of_day.ts";

/** Returns what is wrong with the value at `path`, or `undefined` if it is valid. */
export type ClaimType = (value: unknown, path: string) => string | undefined;

function scalar(expected: string, isValid: (value: unknown) => boolean): ClaimType {
  return (value, path) => isValid(value) ? undefined : `"${path}" must be ${expected}, not ${JSON.stringify(value)}`;
}

function textThat(expected: string, isValid: (text: string) => boolean): ClaimType {
  return scalar(expected, (value) => typeof value === "string" && isValid(value));
}

function oneOf(...words: readonly string[]): ClaimType {
  return textThat(`one of ${JSON.stringify(words)}`, (text) => words.includes(text));
}

function key(kind: NkeyKind): ClaimType {
  return textThat(`a public ${kind} key`, (text) => isPublicKey(text, kind));
}

function first<T>(items: Iterable<T>, check: (item: T) => string | undefined): string | undefined {
  for (const item of items) {
    const fault = check(item);
    if (fault !== undefined) return fault;
  }
  return undefined;
}

const anyList = scalar("an array", Array.isArray);
const anyObject = scalar("an object", isObject);

function listOf(element: ClaimType): ClaimType {
  return (value, path) =>
    Array.isArray(value) ? first(value.entries(), ([i, each]) => element(each, `${path}[${i}]`)) : anyList(value, path);
}

function mapOf(name: ClaimType, element: ClaimType): ClaimType {
  return (value, path) =>
    isObject(value)
      ? first(Object.entries(value), ([each, inner]) => name(each, path) ?? element(inner, `${path}.${each}`))
      : anyObject(value, path);
}

/** Unknown members are ignored, as by nats-server. It ignores the case of names, so `"Deny"` must not pass as unknown. */
function record(members: Readonly<Record<string, ClaimType>>, required: readonly string[] = []): ClaimType {
  const types = new Map(Object.entries(members));
  return (value, path) => {
    if (!isObject(value)) return anyObject(value, path);
    const given = Object.entries(value).filter(([, inner]) => inner !== null);
    const missing = required.find((name) => !given.some(([each]) => each === name));
    if (missing !== undefined) return `"${path}.${missing}" is missing`;
    return first(given, ([name, inner]) => {
      const isMisspelled = !types.has(name) && types.has(name.toLowerCase());
      return isMisspelled ? `"${path}.${name}" must be in lower case` : types.get(name)?.(inner, `${path}.${name}`);
    });
  };
}

const isSubject = (text: string) => validLiteral(text) && !hasWhitespace(text);
/** Spaces inside a template's `{{ }}` are not part of the subject. */
const withoutTemplates = (text: string) => text.replace(/\{\{[^}]+\}\}/g, "_");

const text = textThat("a string", () => true);
const flag = scalar("true or false", (value) => typeof value === "boolean");
const integer = scalar("an integer", Number.isInteger);
const subject = textThat("a subject", isSubject);
const optionalSubject = textThat("a subject", (value) => value === "" || isSubject(withoutTemplates(value)));
const publishEntry = textThat("a subject", (value) => isSubject(withoutTemplates(value)));
const subscribeEntry = textThat('"subject" or "subject queue"', (value) => {
  const parts = withoutTemplates(value).split(" ");
  return parts.length <= 2 && parts.every(isSubject);
});
const ranges = listOf(textThat("an address range such as 10.0.0.0/8", isAddressRange));
const timeOfDay = textThat("a time such as 08:00:00", isTimeOfDay);
const revocations = mapOf(text, integer);
const exportKind = oneOf("stream", "service");

const permissions = {
  pub: record({ allow: listOf(publishEntry), deny: listOf(publishEntry) }),
  sub: record({ allow: listOf(subscribeEntry), deny: listOf(subscribeEntry) }),
  resp: record({ max: integer, ttl: integer }),
};

const userRights = {
  ...permissions,
  // Version 1 has the ranges in one string.
  src: (value: unknown, path: string) =>
    ranges(typeof value === "string" ? value.split(",").map((each) => each.trim()).filter(Boolean) : value, path),
  times: listOf(record({ start: timeOfDay, end: timeOfDay }, ["start", "end"])),
  times_location: textThat("an IANA time zone", (value) => value === "" || isTimeZone(value)),
  ...{ subs: integer, data: integer, payload: integer, bearer_token: flag, proxy_required: flag },
  allowed_connection_types: listOf(text),
};

const jetStreamLimits = {
  ...{ mem_storage: integer, disk_storage: integer, streams: integer, consumer: integer, max_ack_pending: integer },
  ...{ mem_max_stream_bytes: integer, disk_max_stream_bytes: integer, max_bytes_required: flag },
};

const scopedKey = record({ kind: oneOf("user_scope"), key: key("account"), template: record(userRights) }, [
  "kind",
  "key",
]);

/** The `nats` member of a user's JWT. */
export const USER_CLAIMS: ClaimType = record({ ...userRights, issuer_account: text, tags: listOf(text) });

/** The `nats` member of an account's JWT. */
export const ACCOUNT_CLAIMS: ClaimType = record({
  imports: listOf(record({
    ...{ subject, account: text, token: text, to: optionalSubject, local_subject: optionalSubject },
    ...{ type: exportKind, share: flag },
  }, ["subject", "account", "type"])),
  exports: listOf(record({
    ...{ subject, type: exportKind, token_req: flag, revocations, account_token_position: integer },
    ...{ response_type: oneOf("", "Singleton", "Stream", "Chunked"), response_threshold: integer },
    service_latency: record({ results: subject }, ["results"]),
  }, ["subject", "type"])),
  limits: record({
    ...{ subs: integer, data: integer, payload: integer, imports: integer, exports: integer, wildcards: flag },
    ...{ disallow_bearer: flag, conn: integer, leaf: integer },
    ...{ ...jetStreamLimits, tiered_limits: mapOf(text, record(jetStreamLimits)) },
  }),
  signing_keys: listOf((value, path) => (typeof value === "string" ? key("account") : scopedKey)(value, path)),
  revocations,
  default_permissions: record(permissions),
  mappings: mapOf(subject, listOf(record({ subject: text, weight: integer, cluster: text }, ["subject"]))),
  authorization: record({ auth_users: listOf(key("user")), allowed_accounts: listOf(text), xkey: key("curve") }),
  tags: listOf(text),
});
