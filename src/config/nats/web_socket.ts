/** Reads the `websocket` block of the NATS server. */
import { type ConfigIo, ConfigMap, type Entry, natsKind, parseDuration } from "../language/mod.ts";
import type { NatsOptions, NatsWebSocketOptions, PortLogins } from "../nats_options.ts";
import { canonicalKey } from "../rows/mod.ts";
import { readSeconds } from "./cluster.ts";
import { readAddressKey } from "./listen.ts";
import type { NatsProblems } from "./problems.ts";
import { readTls } from "./tls.ts";

const HEADER_NAME = /^[\w!#$%&'*+.^`|~-]+$/;
const HANDSHAKE_HEADER = /^(host|content-length|connection|upgrade|nats-no-masking|sec-websocket-.*)$/i;

export function readWebSocket(entry: Entry, { webSocket }: NatsOptions, problems: NatsProblems, io: ConfigIo): void {
  const { value } = entry;
  if (value instanceof ConfigMap) {
    for (const part of value.entries.values()) readPart(part, webSocket, problems, io);
  } else if (value !== false && !entry.used) {
    problems.error(entry, `Expected websocket to be a map, got ${natsKind(value)}`);
  }
}

function readPart(part: Entry, to: NatsWebSocketOptions, problems: NatsProblems, io: ConfigIo): void {
  const key = canonicalKey("nats.websocket", part.key);
  if (readAddressKey(key, part, to, problems)) return;
  switch (key) {
    case "no_tls":
      to.noTls = problems.boolean(part) ?? to.noTls;
      break;
    case "tls":
      to.tls = readTls(part, false, problems, io) ?? to.tls;
      break;
    case "same_origin":
      to.sameOrigin = problems.boolean(part) ?? to.sameOrigin;
      break;
    case "allowed_origins":
      to.allowedOrigins = readOrigins(part, problems);
      break;
    case "compression":
      to.compression = problems.boolean(part) ?? to.compression;
      break;
    case "handshake_timeout":
      to.handshakeTimeout = readTimeout(part, problems, "handshake timeout") ?? to.handshakeTimeout;
      break;
    case "no_auth_user":
      to.noAuthUser = problems.string(part) ?? to.noAuthUser;
      break;
    case "authorization":
      readPortLogins(part, to, problems);
      break;
    case "jwt_cookie":
      to.jwtCookie = problems.string(part) ?? to.jwtCookie;
      break;
    case "user_cookie":
      to.userCookie = problems.string(part) ?? to.userCookie;
      break;
    case "pass_cookie":
      to.passwordCookie = problems.string(part) ?? to.passwordCookie;
      break;
    case "token_cookie":
      to.tokenCookie = problems.string(part) ?? to.tokenCookie;
      break;
    case "headers":
      to.headers = readHeaders(part, problems);
      break;
    case "ping_interval":
      (to.unused ??= []).push(part.key);
      break;
    default:
      problems.unknownField(part);
  }
}

/** Earlier releases ignored this key, so an unusable header is left out with a warning. */
function readHeaders(entry: Entry, problems: NatsProblems): string[] {
  if (!(entry.value instanceof ConfigMap)) {
    problems.warn(entry, '"headers" must be a map of names and strings');
    return [];
  }
  return [...entry.value.entries.values()].flatMap((part) => {
    const refusal = refusalOfHeader(part);
    if (refusal === undefined) return [`${part.key}: ${part.value}`];
    problems.warn(part, `header ${JSON.stringify(part.key)} is not sent: ${refusal}`);
    return [];
  });
}

function refusalOfHeader({ key, value }: Entry): string | undefined {
  if (!HEADER_NAME.test(key)) return "HTTP does not allow this name";
  if (HANDSHAKE_HEADER.test(key)) return "the handshake reserves this name";
  const isLine = typeof value === "string" && !/(?!\t)\p{Cc}/u.test(value);
  return isLine ? undefined : "write its value as a quoted string on one line";
}

/** Reads one origin or an array. */
function readOrigins(entry: Entry, problems: NatsProblems): string[] {
  const origins: string[] = [];
  for (const node of Array.isArray(entry.value) ? entry.value : [entry]) {
    const text = problems.string(node);
    if (text === undefined) continue;
    if (/^https?:\/\/[^/?#@]+\/?$/i.test(text) && URL.canParse(text)) origins.push(text);
    else {problems.error(
        node,
        `unable to parse allowed origin ${JSON.stringify(text)}: write https://host or https://host:port`,
      );}
  }
  return origins;
}

/** Returns milliseconds. */
export function readTimeout(entry: Entry, problems: NatsProblems, what: string): number | undefined {
  const { value } = entry;
  if (typeof value === "bigint") return Number(value) * 1_000;
  if (typeof value !== "string") {
    problems.error(entry, `error parsing ${what}: unsupported type ${natsKind(value)}`);
    return undefined;
  }
  try {
    return Number(parseDuration(value)) / 1e6;
  } catch (cause) {
    problems.error(entry, `error parsing ${what}: ${(cause as Error).message}`);
    return undefined;
  }
}

export function readPortLogins(entry: Entry, to: PortLogins, problems: NatsProblems): void {
  if (!(entry.value instanceof ConfigMap)) return problems.wrongType(entry, "map[string]interface {}");
  for (const part of entry.value.entries.values()) {
    switch (canonicalKey("nats.websocket.authorization", part.key)) {
      case "user":
        to.user = problems.string(part) ?? to.user;
        break;
      case "password":
        to.password = problems.string(part) ?? to.password;
        break;
      case "token":
        to.token = problems.string(part) ?? to.token;
        break;
      case "timeout":
        to.authTimeout = readSeconds(part) ?? to.authTimeout;
        break;
      default:
        problems.unknownField(part);
    }
  }
}
