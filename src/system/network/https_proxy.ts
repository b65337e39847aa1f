/** The proxy that the environment names for HTTPS, by the rules of the runtime's `fetch`. */
import { BlockList, isIP } from "node:net";

/** Throws for a proxy that does not speak HTTP. */
export function httpsProxyFor(host: string, environment: (name: string) => string | undefined): URL | undefined {
  const read = (name: string) => environment(name) || environment(name.toLowerCase()) || "";
  const proxy = read("HTTPS_PROXY") || read("ALL_PROXY");
  if (proxy === "" || read("NO_PROXY").split(",").some((entry) => covers(entry.trim(), host))) return undefined;
  const url = URL.parse(proxy.includes("://") ? proxy : `http://${proxy}`);
  if (url !== null && /^https?:$/.test(url.protocol)) return url;
  throw new Error(`set HTTPS_PROXY to an http:// or https:// proxy, or add ${host} to NO_PROXY`);
}

/** An entry is `*`, a domain with its subdomains, an address or a CIDR range. */
function covers(entry: string, host: string): boolean {
  if (entry === "*") return true;
  const version = isIP(host);
  if (version === 0) return entry !== "" && `.${host}`.endsWith(`.${entry.toLowerCase().replace(/^\./, "")}`);
  const [family, width] = version === 4 ? ["ipv4", 32] as const : ["ipv6", 128] as const;
  const [, address = "", bits = width] = /^([^/]+)(?:\/(\d+))?$/.exec(entry) ?? [];
  if (isIP(address) !== version || Number(bits) > width) return false;
  const range = new BlockList();
  range.addSubnet(address, Number(bits), family);
  return range.check(host, family);
}
