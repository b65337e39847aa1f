/** The WebSocket origin check. Only browsers send an Origin header, so other clients always pass. */
import type { OriginRules } from "../embedded_nats_options.ts";
import type { WebSocketRequest } from "../../../ports/network.ts";

/** Returns why the request's origin is refused, if it is. */
export function refusalOfOrigin(
  { host, origin, isEncrypted }: Omit<WebSocketRequest, "cookies" | "path">,
  rules: OriginRules,
): string | undefined {
  const { sameOrigin = false, allowedOrigins = [] } = rules;
  if (origin === undefined || origin === "" || (!sameOrigin && allowedOrigins.length === 0)) return undefined;
  const page = normalOrigin(origin);
  if (page === undefined) return `origin not allowed: ${JSON.stringify(origin)} names no host`;
  const own = normalOrigin(`${isEncrypted ? "https" : "http"}://${host}`);
  if (sameOrigin && page !== own) return "origin not allowed: not same origin";
  if (allowedOrigins.length === 0 || allowedOrigins.some((allowed) => normalOrigin(allowed) === page)) return undefined;
  return "origin not allowed: not in the allowed list";
}

/** `scheme://host:port` in lower case. */
function normalOrigin(text: string): string | undefined {
  if (!URL.canParse(text)) return undefined;
  const { protocol, hostname, port } = new URL(text);
  if (hostname === "") return undefined;
  return `${protocol}//${hostname}:${port || (protocol === "https:" ? "443" : "80")}`;
}
