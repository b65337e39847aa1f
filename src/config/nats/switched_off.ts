/** The settings of nats-server's features that this server lacks are accepted if they switch the feature off. */
import { ConfigMap, type Entry } from "../language/mod.ts";

/** The key and the value that switch off the feature of a block. */
const SWITCHES: ReadonlyMap<string, readonly [key: string, off: string | boolean]> = new Map([
  ["ocsp", ["mode", "never"]],
  ["ocsp_cache", ["type", "none"]],
  ["ocsp_peer", ["verify", false]],
]);

export function isSwitchedOff({ key, value }: Entry): boolean {
  if (!(value instanceof ConfigMap)) return value === false;
  const [name, off] = SWITCHES.get(key.toLowerCase()) ?? [];
  return name === undefined ? value.entries.size === 0 : value.find(name)?.value === off;
}
