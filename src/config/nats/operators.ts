/** Reads the operators, and the resolver of account JWTs. */
import { BadJwt, type Claims, jwtIn, parseJwt } from "../../protocol/accounts/nats_jwt.ts";
import { isOlderVersion, JETSTREAM_NATS_VERSION } from "../../protocol/nats_version.ts";
import { Fields } from "../../protocol/json/unchecked_fields.ts";
import type { NatsOptions, NatsResolverOptions } from "../nats_options.ts";
import { type ConfigIo, ConfigMap, type Entry, natsKind, parseDuration, quoted } from "../language/mod.ts";
import { readTls } from "./tls.ts";
import { isPublicKey } from "../../protocol/accounts/nkeys.ts";
import type { NatsProblems } from "./problems.ts";

/** Reads the operators' JWTs. Each is given inline or as a file name. */
export function readOperators(entry: Entry, nats: NatsOptions, problems: NatsProblems, io: ConfigIo): void {
  const { operators } = nats;
  for (const node of Array.isArray(entry.value) ? entry.value : [entry]) {
    if (typeof node.value !== "string") {
      problems.error(node, `error parsing operators: unsupported type ${natsKind(node.value)}`);
      continue;
    }
    try {
      const claims = claimsIn(node.value, io);
      const fields = new Fields(claims.nats);
      const needed = fields.text("assert_server_version");
      if (isOlderVersion(JETSTREAM_NATS_VERSION, needed)) {
        throw new BadJwt(
          `"assert_server_version" requires ${needed}, and this server implements ${JETSTREAM_NATS_VERSION}`,
        );
      }
      const isStrict = fields.isSet("strict_signing_key_usage");
      const keys = [...(isStrict ? [] : [claims.subject]), ...fields.texts("signing_keys")];
      operators.keys.push(...keys);
      if (isStrict) operators.strictKeys.push(...keys);
      operators.systemAccounts.push(fields.text("system_account"));
      const url = fields.text("account_server_url");
      if (/^https?:/.test(url)) {
        operators.resolver ??= { ...emptyResolver("url"), url: `${url.replace(/\/$/, "")}/accounts` };
      }
    } catch (cause) {
      problems.error(node, `error parsing operator JWT: ${(cause as Error).message}`);
    }
  }
}

function claimsIn(value: string, io: ConfigIo): Claims {
  const text = value.startsWith("eyJ") ? value : jwtIn(io.read(value));
  const { claims } = parseJwt(text);
  if (claims.kind !== "operator") throw new BadJwt("not operator claim");
  return claims;
}

/** Reads the public keys of operators that have no JWT here. */
export function readTrustedKeys(entry: Entry, nats: NatsOptions, problems: NatsProblems): void {
  for (const node of Array.isArray(entry.value) ? entry.value : [entry]) {
    const key = problems.string(node);
    if (key === undefined) continue;
    if (isPublicKey(key, "operator")) nats.operators.keys.push(key);
    else problems.error(node, `trust key ${quoted(key)} required to be a valid public operator nkey`);
  }
}

function emptyResolver(type: NatsResolverOptions["type"]): NatsResolverOptions {
  return { type, url: "", dir: "", allowDelete: false, hardDelete: false, interval: 0, limit: 0, timeout: 0, ttl: 0 };
}

export function readResolver(entry: Entry, nats: NatsOptions, problems: NatsProblems): void {
  const { value } = entry;
  if (value instanceof ConfigMap) return readDirectoryResolver(entry, value, nats, problems);
  const text = problems.string(entry);
  if (text === undefined) return;
  const url = /^URL\(\s*"?([^\s"]*)"?\s*\)\s*$/i.exec(text)?.[1];
  if (/MEM(ORY)?\s*/i.test(text)) nats.operators.resolver = emptyResolver("memory");
  else if (url !== undefined && URL.canParse(url)) {
    nats.operators.resolver = { ...emptyResolver("url"), url: url.replace(/\/$/, "") };
  } else problems.error(entry, `error parsing account resolver: ${quoted(text)} is neither MEMORY nor URL(…)`);
}

/** The keys that each type of resolver refuses. */
const UNUSED_KEYS = {
  full: ["ttl"],
  cache: ["interval", "allow_delete", "hard_delete"],
  memory: [],
  url: [],
} as const;

function readDirectoryResolver(entry: Entry, map: ConfigMap, nats: NatsOptions, problems: NatsProblems): void {
  const resolver = emptyResolver("full");
  for (const part of map.entries.values()) {
    const key = part.key.toLowerCase();
    if (key === "type") {
      const type = problems.string(part)?.toLowerCase();
      if (type === "full" || type === "cache") resolver.type = type;
      else if (type === "mem" || type === "memory") resolver.type = "memory";
      else problems.error(part, `unsupported type ${quoted(type ?? "")}: it is full, cache or memory`);
    } else if (key === "dir") resolver.dir = problems.string(part) ?? "";
    else if (key === "allow_delete") resolver.allowDelete = problems.boolean(part) ?? false;
    else if (key === "hard_delete") resolver.hardDelete = problems.boolean(part) ?? false;
    else if (key === "limit") resolver.limit = problems.integer(part) ?? 0;
    else if (key === "interval" || key === "timeout" || key === "ttl") resolver[key] = readSpan(part, problems);
    else problems.unknownField(part);
  }
  const isGiven = (key: string) => [...map.entries.values()].some((part) => part.key.toLowerCase() === key);
  for (const key of UNUSED_KEYS[resolver.type].filter(isGiven)) {
    problems.error(entry, `${resolver.type.toUpperCase()} does not accept ${key}`);
  }
  if (resolver.dir === "" && resolver.type !== "memory") {
    problems.error(entry, "dir has no value and needs to point to a directory");
  }
  nats.operators.resolver = resolver;
}

/** Reads a duration such as `"5s"`, in milliseconds. */
export function readSpan(part: Entry, problems: NatsProblems): number {
  try {
    return Number(parseDuration(problems.string(part) ?? "0s")) / 1e6;
  } catch (cause) {
    problems.error(part, (cause as Error).message);
    return 0;
  }
}

export function readResolverTls(entry: Entry, nats: NatsOptions, problems: NatsProblems, io: ConfigIo): void {
  nats.operators.resolverTls = readTls(entry, false, problems, io);
}

/** Reads account JWTs by public key. */
export function readPreload(entry: Entry, nats: NatsOptions, problems: NatsProblems): void {
  if (!(entry.value instanceof ConfigMap)) {
    return problems.error(entry, "preload should be a map of account_public_key:account_jwt");
  }
  nats.operators.preload = [];
  for (const part of entry.value.entries.values()) {
    const jwt = problems.string(part);
    if (jwt === undefined) continue;
    try {
      const { claims } = parseJwt(jwt);
      if (claims.kind !== "account") throw new BadJwt("not account claim");
      nats.operators.preload.push({ account: part.key, jwt });
    } catch (cause) {
      problems.error(part, `invalid account JWT: ${(cause as Error).message}`);
    }
  }
}

export function readPinnedAccounts(entry: Entry, nats: NatsOptions, problems: NatsProblems): void {
  const nodes = typeof entry.value === "string" ? [entry] : entry.value;
  if (!Array.isArray(nodes)) {
    return problems.error(entry, `should be an array of account public keys, got ${natsKind(entry.value)}`);
  }
  nats.operators.pinnedAccounts = nodes.flatMap((node) => {
    const key = problems.string(node);
    if (key !== undefined && isPublicKey(key, "account")) return [key];
    problems.error(node, `pinned account key ${quoted(key ?? "")} is not a valid public account nkey`);
    return [];
  });
}
