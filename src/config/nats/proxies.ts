/** Reads the `proxies` block: the keys of the proxies that may vouch for a connection. */
import { decodePublicKey } from "../../protocol/accounts/nkeys.ts";
import { ConfigMap, type Entry, type Node } from "../language/mod.ts";
import type { NatsProblems } from "./problems.ts";

/** Returns the trusted public keys. An entry that serves as a variable may have any content. */
export function readProxies(entry: Entry, problems: NatsProblems): string[] {
  if (entry.used) return [];
  return partsOf(entry, ["trusted"], problems).flatMap((trusted) => {
    if (!Array.isArray(trusted.value)) return problems.wrongType(trusted, "[]interface {}") ?? [];
    return trusted.value.flatMap((proxy) => readKey(proxy, problems));
  });
}

function readKey(proxy: Node, problems: NatsProblems): string[] {
  const keys = partsOf(proxy, ["key", "public_key"], problems).map((part) => problems.string(part) ?? "");
  // The value is left out of the error, because it may be a seed.
  if (keys.length === 0 || keys.some((key) => decodePublicKey(key) === undefined)) {
    problems.error(proxy, 'invalid proxy key: "key" must be a public nkey');
  }
  return keys;
}

/** Returns the entries of a map that have one of the names, and reports all others. */
function partsOf(node: Node, names: readonly string[], problems: NatsProblems): Entry[] {
  if (!(node.value instanceof ConfigMap)) return problems.wrongType(node, "map[string]interface {}") ?? [];
  const parts = [...node.value.entries.values()];
  const isKnown = ({ key }: Entry) => names.includes(key.toLowerCase());
  for (const part of parts) if (!isKnown(part)) problems.unknownField(part);
  return parts.filter(isKnown);
}
