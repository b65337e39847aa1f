/** Reads the JSON of CONNECT. */
import { foldKey, parseGoJson } from "../../../protocol/json/go_json.ts";

/** The options in a client's CONNECT. The initial values are the protocol's defaults. */
export class ConnectRequest {
  verbose = true;
  pedantic = true;
  echo = true;
  protocol = 0;
  headers = false;
  noResponders = false;
  user = "";
  password = "";
  passwordBytes: Uint8Array | undefined = undefined;
  token = "";
  nkey = "";
  signature = "";
  jwt = "";
  proxySignature = "";
  name = "";
  lang = "";
  version = "";
  account = "";
  newAccount = false;
}

type Kind = "boolean" | "string" | "integer" | "ignored boolean";

const keys = new Map<string, { readonly kind: Kind; readonly field: keyof ConnectRequest | undefined }>([
  ["verbose", { kind: "boolean", field: "verbose" }],
  ["pedantic", { kind: "boolean", field: "pedantic" }],
  ["echo", { kind: "boolean", field: "echo" }],
  ["headers", { kind: "boolean", field: "headers" }],
  ["no_responders", { kind: "boolean", field: "noResponders" }],
  ["tls_required", { kind: "ignored boolean", field: undefined }],
  ["new_account", { kind: "boolean", field: "newAccount" }],
  ["protocol", { kind: "integer", field: "protocol" }],
  ["user", { kind: "string", field: "user" }],
  ["pass", { kind: "string", field: "password" }],
  ["auth_token", { kind: "string", field: "token" }],
  ["nkey", { kind: "string", field: "nkey" }],
  ["sig", { kind: "string", field: "signature" }],
  ["jwt", { kind: "string", field: "jwt" }],
  ["proxy_sig", { kind: "string", field: "proxySignature" }],
  ["name", { kind: "string", field: "name" }],
  ["lang", { kind: "string", field: "lang" }],
  ["version", { kind: "string", field: "version" }],
  ["account", { kind: "string", field: "account" }],
]);

const decoder = new TextDecoder();

/**
 * Copies the JSON's values into `request`. Keys match in any case; unknown keys and nulls are ignored. Returns a
 * description of invalid JSON or a wrong type, for which the connection is closed without `-ERR`.
 */
export function readConnect(json: Uint8Array, request: ConnectRequest): string | undefined {
  let parsed: unknown;
  try {
    parsed = parseGoJson(decoder.decode(json));
  } catch {
    // The runtime's message quotes the text, which may contain a password.
    return "invalid JSON in CONNECT";
  }
  if (parsed === null) return undefined;
  if (typeof parsed !== "object" || Array.isArray(parsed)) return "CONNECT is no JSON object";
  for (const [key, value] of Object.entries(parsed)) {
    const rule = keys.get(foldKey(key));
    if (rule === undefined || value === null) continue;
    if (!fits(rule.kind, value)) return `wrong type of ${foldKey(key)} in CONNECT`;
    if (rule.field !== undefined) Object.assign(request, { [rule.field]: value });
  }
  return undefined;
}

function fits(kind: Kind, value: unknown): boolean {
  if (kind === "string") return typeof value === "string";
  if (kind === "integer") return Number.isSafeInteger(value);
  return typeof value === "boolean";
}
