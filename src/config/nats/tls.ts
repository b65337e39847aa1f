/** Reads a `tls` block of the NATS server. */
import {
  type ConfigError,
  type ConfigIo,
  ConfigMap,
  type Entry,
  natsKind,
  type Node,
  parseDuration,
} from "../language/mod.ts";
import { keysOf, suggestionFor } from "../similar_keys.ts";
import type { NatsProblems } from "./problems.ts";
import { isSwitchedOff } from "./switched_off.ts";
import type { NatsTlsOptions } from "../nats_options.ts";
import { canonicalKey } from "../rows/mod.ts";
import { emptyTls } from "../defaults.ts";
import { checkTlsFiles } from "../file_checks.ts";
import { CIPHER_SUITES, CURVES } from "../tls_names.ts";

/** Known to nats-server 2.14, but not to the Go server, whose list `-help_tls` prints. */
const HYBRID_CURVE = "X25519MLKEM768";

/** The keys for the certificate store of Windows. */
const CERTIFICATE_STORE_KEYS = [
  "cert_store",
  "cert_match_by",
  "cert_match",
  "ca_certs_match",
  "cert_match_skip_invalid",
];
const WITHOUT_STORE = 'export the certificates, and set "cert_file", "key_file" and "ca_file"';
const WITHOUT_OCSP = 'use short-lived certificates or "pinned_certs"';

const AUTO_HANDSHAKE_WAIT = 50;
const HANDSHAKE_WORDS = new Map<string, NatsTlsOptions["handshakeFirst"]>([
  ...[["true", true], ["on", true], ["false", false], ["off", false]] as const,
  ...[["auto", AUTO_HANDSHAKE_WAIT], ["auto_fallback", AUTO_HANDSHAKE_WAIT]] as const,
]);

/**
 * Reads a `tls` block; `routes` marks that of the cluster. Records only the first error, and returns `undefined` then.
 */
export function readTls(
  entry: Entry,
  routes: boolean,
  problems: NatsProblems,
  io: ConfigIo,
): NatsTlsOptions | undefined {
  if (!(entry.value instanceof ConfigMap)) return problems.wrongType(entry, "map[string]interface {}");
  const tls = emptyTls();
  for (const setting of entry.value.entries.values()) {
    const fault = readSetting(tls, setting, routes);
    if (fault === undefined) continue;
    problems.error(fault.at, fault.text);
    return undefined;
  }
  const keys = [...entry.value.entries.keys()].map((key) => canonicalKey("nats.tls", key));
  const fault = keys.includes("certs") && keys.includes("cert_file")
    ? "error parsing tls config, cannot combine 'cert_file' option with 'certs' option"
    : checkTlsFiles(tls, io);
  if (fault !== undefined) {
    problems.error(entry, fault);
    return undefined;
  }
  return tls;
}

interface Fault {
  readonly at: Node;
  readonly text: string;
}

/** Fields by key for the plain settings. */
const FILES = new Map<string, "certFile" | "keyFile" | "caFile">([
  ["cert_file", "certFile"],
  ["key_file", "keyFile"],
  ["ca_file", "caFile"],
]);
const SWITCHES = new Map<string, "insecure" | "verify" | "verifyAndMap" | "verifyCertAndCheckKnownUrls">([
  ["insecure", "insecure"],
  ["verify", "verify"],
  ["verify_and_map", "verifyAndMap"],
  ["verify_cert_and_check_known_urls", "verifyCertAndCheckKnownUrls"],
]);

function readSetting(tls: NatsTlsOptions, entry: Entry, routes: boolean): Fault | undefined {
  const { value } = entry;
  const fault = (text: string): Fault => ({ at: entry, text: `error parsing tls config, ${text}` });
  const key = canonicalKey("nats.tls", entry.key) ?? "";
  const file = FILES.get(key);
  if (file !== undefined) {
    if (typeof value !== "string") return fault(`expected '${key}' to be filename`);
    tls[file] = value;
    return undefined;
  }
  const flag = SWITCHES.get(key);
  if (flag !== undefined) {
    if (typeof value !== "boolean") return fault(`expected '${key}' to be a boolean`);
    if (flag === "verifyCertAndCheckKnownUrls" && !routes) {
      return { at: entry, text: "verify_cert_and_check_known_urls not supported in this context" };
    }
    tls[flag] = value;
    if (flag === "verifyAndMap" && value) tls.verify = true;
    return undefined;
  }
  switch (key) {
    case "cipher_suites":
      return readNames(tls.cipherSuites, entry, CIPHER_SUITES, "cipher");
    case "curve_preferences":
      return readNames(tls.curvePreferences, entry, CURVES, "curve preference");
    case "timeout":
      return readTimeout(tls, entry, fault);
    case "connection_rate_limit":
      if (typeof value !== "bigint") return fault("'connection_rate_limit' wrong type");
      tls.connectionRateLimit = Number(value);
      return undefined;
    case "pinned_certs":
      return readPins(tls, entry, fault);
    case "handshake_first":
      return readHandshakeFirst(tls, entry, fault);
    case "certs":
      return readCertificates(tls, entry, fault);
    case "min_version":
      if (value !== "1.2" && value !== "1.3") return fault(`'min_version' must be "1.2" or "1.3"`);
      tls.needsTls13 = value === "1.3";
      return undefined;
    case "allow_insecure_cipher_suites":
      return typeof value === "boolean" ? undefined : fault(`expected '${key}' to be a boolean`);
    case "ocsp_peer":
      return isSwitchedOff(entry) ? undefined : fault(`"ocsp_peer" is not supported by this server: ${WITHOUT_OCSP}`);
    default:
      if (CERTIFICATE_STORE_KEYS.includes(entry.key.toLowerCase())) {
        return fault(`"${entry.key}" is not supported by this server: ${WITHOUT_STORE}`);
      }
      return fault(
        `unknown field ["${entry.key}"]${suggestionFor(entry.key, keysOf((group) => group === "nats.tls"))}`,
      );
  }
}

function readCertificates(tls: NatsTlsOptions, { value }: Entry, fault: (text: string) => Fault): Fault | undefined {
  const mistake = fault("expected 'certs' to be a list of maps with 'cert_file' and 'key_file'");
  const pairs: NonNullable<NatsTlsOptions["otherCerts"]> = [];
  for (const { value: pair } of Array.isArray(value) ? value : []) {
    if (!(pair instanceof ConfigMap) || pair.entries.size !== 2) return mistake;
    const [certFile, keyFile] = [pair.find("cert_file")?.value, pair.find("key_file")?.value];
    if (typeof certFile !== "string" || typeof keyFile !== "string" || certFile === "" || keyFile === "") {
      return mistake;
    }
    pairs.push({ certFile, keyFile });
  }
  const [first, ...otherCerts] = pairs;
  if (first === undefined) return mistake;
  Object.assign(tls, first, { otherCerts });
  return undefined;
}

function readNames(into: string[], entry: Entry, known: readonly string[], what: string): Fault | undefined {
  if (!Array.isArray(entry.value)) {
    return { at: entry, text: `interface conversion: interface {} is ${natsKind(entry.value)}, not []interface {}` };
  }
  if (entry.value.length === 0) {
    return { at: entry, text: `error parsing tls config, '${entry.key.toLowerCase()}' cannot be empty` };
  }
  for (const element of entry.value) {
    if (typeof element.value !== "string") {
      return { at: element, text: `interface conversion: interface {} is ${natsKind(element.value)}, not string` };
    }
    // Current releases of Go name the hash of the ChaCha20 suites of TLS 1.2.
    const name = element.value.replace(/(WITH_CHACHA20_POLY1305)_SHA256$/, "$1");
    if (!known.includes(name) && !(known === CURVES && name === HYBRID_CURVE)) {
      return { at: element, text: `unrecognized ${what} ${element.value}` };
    }
    into.push(name);
  }
  return undefined;
}

function readTimeout(tls: NatsTlsOptions, { value }: Entry, fault: (text: string) => Fault): Fault | undefined {
  if (typeof value === "bigint" || typeof value === "number") {
    tls.timeout = Number(value);
    return undefined;
  }
  if (typeof value !== "string") return fault("'timeout' wrong type");
  try {
    tls.timeout = Number(parseDuration(value)) / 1e9;
    return undefined;
  } catch (cause) {
    return fault(`'timeout' ${(cause as ConfigError).message}`);
  }
}

function readPins(tls: NatsTlsOptions, entry: Entry, fault: (text: string) => Fault): Fault | undefined {
  const form = "hex-encoded sha256 of DER encoded SubjectPublicKeyInfo";
  if (!Array.isArray(entry.value)) return fault(`expected 'pinned_certs' to be a list of ${form}`);
  for (const element of entry.value) {
    if (typeof element.value !== "string") {
      return { at: element, text: `interface conversion: interface {} is ${natsKind(element.value)}, not string` };
    }
    if (!/^[0-9a-f]{64}$/i.test(element.value)) {
      return {
        at: element,
        text: `error parsing tls config, 'pinned_certs' key ${element.value} does not look like ${form}`,
      };
    }
    tls.pinnedCerts.push(element.value.toLowerCase());
  }
  return undefined;
}

function readHandshakeFirst(tls: NatsTlsOptions, { value }: Entry, fault: (text: string) => Fault): Fault | undefined {
  if (typeof value === "boolean") {
    tls.handshakeFirst = value;
    return undefined;
  }
  if (typeof value !== "string") return fault("'handshake_first' should be a boolean, \"auto\" or a duration");
  try {
    tls.handshakeFirst = HANDSHAKE_WORDS.get(value.toLowerCase()) ?? Number(parseDuration(value)) / 1e6;
    return undefined;
  } catch (cause) {
    return fault(`'handshake_first' ${(cause as ConfigError).message}`);
  }
}
