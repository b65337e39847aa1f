/**
 * Finds security settings that a file asks for and the server would ignore, because a key is misspelled or misplaced.
 * Unknown keys inside the blocks of the NATS server are fatal anyway. This covers the places where the Go server accepts
 * any key: the top level and the streaming block.
 */
import { ConfigMap, type Entry, type Node } from "./language/mod.ts";
import { type KeyGroup, OPTION_ROWS, rowOfKey, UNSUPPORTED_NATS_KEYS } from "./rows/mod.ts";
import { nestedGroupOf } from "./streaming_binder.ts";
import { plainKey, similarKey } from "./similar_keys.ts";

/** Keys that restrict access or protect data, wherever they belong. */
const SECURITY_KEYS: readonly string[] = [
  ...["authorization", "accounts", "users", "user", "username", "password", "token", "nkey", "auth_callout"],
  ...["permissions", "default_permissions", "no_auth_user", "system_account"],
  ...["password_file", "acl_file", "allow_anonymous", "use_identity_as_username"],
  ...["operator", "trusted_keys", "resolver", "resolver_tls", "resolver_pinned_accounts"],
  ...["tls", "cert_file", "key_file", "ca_file", "verify", "verify_and_map", "pinned_certs"],
  ...["client_cert", "client_key", "client_ca", "secure", "credentials", "nkey_seed_file"],
  ...["encrypt", "encryption_key", "encryption_cipher", "secret", "administration", "https", "https_port"],
];

/** What other products call these settings. */
const SYNONYMS: ReadonlyMap<string, string> = new Map([
  ["auth", "authorization"],
  ["authn", "authorization"],
  ["authz", "authorization"],
  ["authentication", "authorization"],
  ["ssl", "tls"],
  ["encryption", "encrypt"],
  ["encrypted", "encrypt"],
  ["passwd", "password"],
]);

/** Returns one line for each such key, starting with its position. No line contains a value. */
export function ignoredSecurityKeys(tree: ConfigMap): string[] {
  const section = tree.find("streaming");
  if (!(section?.value instanceof ConfigMap)) return check(tree, "streaming", true);
  const outside = [...tree.entries.values()].filter((entry) => entry !== section && !isNatsKey("nats", entry.key));
  return [...outside.flatMap(problemOf), ...check(section.value, "streaming", false)];
}

/** `isFlat`: the file has no streaming block, so the NATS server reads the same maps. */
function check(map: ConfigMap, group: KeyGroup, isFlat: boolean): string[] {
  const natsGroup = (group === "streaming" ? "nats" : group.replace("streaming", "nats")) as KeyGroup;
  return [...map.entries.values()].flatMap((entry) => {
    const nested = group === "streaming" ? nestedGroupOf(entry.key) : undefined;
    if (nested !== undefined) return entry.value instanceof ConfigMap ? check(entry.value, nested, isFlat) : [];
    const isKnown = rowOfKey(group, entry.key) !== undefined || (isFlat && isNatsKey(natsGroup, entry.key));
    return isKnown ? [] : problemOf(entry);
  });
}

function isNatsKey(group: KeyGroup, key: string): boolean {
  return rowOfKey(group, key) !== undefined || (group === "nats" && UNSUPPORTED_NATS_KEYS.includes(key.toLowerCase()));
}

function problemOf(entry: Entry): string[] {
  if (entry.used) return [];
  const reason = reasonOf(entry);
  const place = `${entry.file}:${entry.at.line}:${entry.at.column}`;
  return reason === undefined ? [] : [`${place}: security setting is ignored: ${reason}`];
}

function reasonOf(entry: Entry): string | undefined {
  const key = JSON.stringify(entry.key);
  const meant = securityKeyLike(entry.key);
  // By convention an upper-case name is a variable, and shared files define more variables than one server uses.
  if (entry.key === entry.key.toUpperCase() && meant !== "authorization" && meant !== "accounts") return undefined;
  if (meant === entry.key.toLowerCase()) return `${key} has no effect at this place; move it to its block or remove it`;
  const isOtherKey = OPTION_ROWS.some(({ keys }) => keys?.includes(entry.key.toLowerCase()));
  if (meant !== undefined && !isOtherKey) return `${key} is unknown; did you mean "${meant}"?`;
  const inner = securityKeyWithin(entry);
  return inner && `${key} is unknown or misplaced, and contains "${inner}"; correct or remove it`;
}

function securityKeyWithin({ value }: Node): string | undefined {
  const children = value instanceof ConfigMap ? [...value.entries.values()] : Array.isArray(value) ? value : [];
  for (const child of children) {
    const key = "key" in child ? (child as Entry).key.toLowerCase() : "";
    const found = SECURITY_KEYS.includes(key) ? key : securityKeyWithin(child);
    if (found !== undefined) return found;
  }
  return undefined;
}

function securityKeyLike(key: string): string | undefined {
  return SYNONYMS.get(plainKey(key)) ?? similarKey(key, SECURITY_KEYS);
}
