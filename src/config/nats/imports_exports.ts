/** Reads the exports and imports of accounts. */
import { exportWithHashes, importWithHashes } from "../../protocol/accounts/account_hashes.ts";
import { unresolvedHashIn } from "../../protocol/subjects/subject_transform.ts";
import {
  type AccountExport,
  type AccountImport,
  type LatencyReports,
  refusalOfImport,
} from "../../protocol/accounts/imports_exports.ts";
import { hasWildcard } from "../../protocol/subjects/subjects.ts";
import type { NatsAccount } from "../nats_options.ts";
import { isValidSubject } from "./permissions.ts";
import type { NatsProblems } from "./problems.ts";
import { ConfigMap, type Entry, natsKind, type Node, parseDuration, quoted } from "../language/mod.ts";

/** An import or export with its position. It can be validated only when all accounts are known. */
export interface Shared {
  readonly place: Node;
  readonly account: NatsAccount;
  readonly import?: AccountImport;
  readonly export?: AccountExport;
}

type Draft<T> = { -readonly [K in keyof T]: T[K] };

export function readExports(entry: Entry, account: NatsAccount, problems: NatsProblems): Shared[] {
  return itemsOf(entry, "Exports", problems).flatMap(({ place, map }) => {
    const read = readExport(map, problems);
    const result = read && exportWithHashes(read, account.name);
    const refusal = result && (unresolvedHashIn(result.subject) ?? refusalOfExport(result));
    if (refusal !== undefined) problems.error(place, refusal);
    return result === undefined || refusal !== undefined ? [] : [{ place, account, export: result }];
  });
}

export function readImports(entry: Entry, account: NatsAccount, problems: NatsProblems): Shared[] {
  return itemsOf(entry, "Imports", problems).flatMap(({ place, map }) => {
    const result = readImport(place, map, problems);
    return result === undefined ? [] : [{ place, account, import: importWithHashes(result, account.name) }];
  });
}

/**
 * Validates the exports and imports, and adds the valid ones to their accounts. Exports come first, because imports
 * need them.
 */
export function checkImportsAndExports(
  block: Entry,
  shared: readonly Shared[],
  accounts: readonly NatsAccount[],
  problems: NatsProblems,
): void {
  const byName = new Map(accounts.map((account) => [account.name, account]));
  for (const { account, export: one } of shared) {
    if (one === undefined) continue;
    const unknown = one.accounts?.find((name) => !byName.has(name));
    if (unknown !== undefined) problems.error(block, `"${unknown}" account not defined for ${one.kind} export`);
    else account.exports.push(one);
  }
  for (const { place, account, import: one } of shared) {
    if (one === undefined) continue;
    if (!byName.has(one.account)) {
      problems.error(block, `"${one.account}" account not defined for ${one.kind} import`);
      continue;
    }
    const isValid = isValidSubject(one.subject) && isValidSubject(one.to);
    const refusal = unresolvedHashIn(one.subject) ?? unresolvedHashIn(one.to) ??
      (isValid ? refusalOfImport(one, account, byName, account.imports) : "invalid subject");
    if (refusal === undefined) account.imports.push(one);
    else problems.error(place, `Error adding ${one.kind} import ${quoted(one.subject)}: ${refusal}`);
  }
}

function itemsOf(entry: Entry, name: "Imports" | "Exports", problems: NatsProblems) {
  if (!Array.isArray(entry.value)) {
    problems.error(entry, `${name} should be an array, got ${natsKind(entry.value)}`);
    return [];
  }
  return entry.value.flatMap((place: Node) => {
    if (place.value instanceof ConfigMap) return [{ place, map: place.value }];
    problems.error(place, `${name.slice(0, -1)} Items should be a map with type entry, got ${natsKind(place.value)}`);
    return [];
  });
}

function readExport(map: ConfigMap, problems: NatsProblems): AccountExport | undefined {
  const result: Draft<AccountExport> = { kind: "stream", subject: "" };
  for (const part of map.entries.values()) {
    const key = part.key.toLowerCase();
    if (key === "stream" || key === "service") {
      if (typeof part.value !== "string") {
        problems.error(part, `Expected ${key} name to be string, got ${natsKind(part.value)}`);
        return undefined;
      }
      if (result.subject !== "") {
        const other = key === "stream" ? "service" : "stream";
        problems.error(part, `Detected ${key} ${quoted(part.value)} but already saw a ${other}`);
        return undefined;
      }
      result.kind = key;
      result.subject = part.value;
    } else if (key === "accounts") result.accounts = readNames(part, problems);
    else if (key === "response_type" || key === "response") result.manyReplies = readManyReplies(part, problems);
    else if (THRESHOLD_KEYS.includes(key)) {
      const threshold = readThreshold(part, problems);
      if (threshold > 0) result.threshold = threshold;
    } else if (key === "account_token_position") {
      const position = problems.integer(part) ?? 0;
      if (position > 0) result.accountToken = position;
    } else if (key === "latency") {
      const latency = readLatency(part, problems);
      if (latency !== undefined) result.latency = latency;
    } else if (key === "allow_trace") result.allowsTrace = problems.boolean(part) ?? false;
    else problems.unknownField(part);
  }
  return result.subject === "" ? undefined : result;
}

/** Returns nats-server's error for an export setting that would have no effect. */
function refusalOfExport({ kind, subject, manyReplies, threshold, latency, accountToken, allowsTrace }: AccountExport) {
  if (kind === "stream") {
    if (manyReplies !== undefined || threshold !== undefined) return "Detected response directive on non-service";
    if (latency !== undefined) return "Detected latency directive on non-service";
    if (allowsTrace !== undefined) return "Detected allow_trace directive on non-service";
  }
  if (accountToken !== undefined && subject.split(".")[accountToken - 1] !== "*") {
    return `Error adding ${kind} export ${quoted(subject)}: account_token_position ${accountToken} is no "*" there`;
  }
  const reports = latency?.subject ?? "x";
  if (isValidSubject(reports) && !hasWildcard(reports)) return undefined;
  return `Error adding service latency sampling for ${quoted(subject)} on subject ${quoted(reports)}: ` +
    "invalid publish subject";
}

const THRESHOLD_KEYS = ["response_threshold", "threshold", "response_max_time", "response_time"];

function readManyReplies(part: Entry, problems: NatsProblems): boolean {
  const type = problems.string(part)?.toLowerCase();
  if (type !== undefined && !["single", "singleton", "stream", "chunk", "chunked"].includes(type)) {
    problems.error(part, `Unknown response type: ${quoted(type)}`);
  }
  return type !== undefined && !type.startsWith("single");
}

function readThreshold(part: Entry, problems: NatsProblems): number {
  const text = typeof part.value === "string" ? part.value : undefined;
  try {
    if (text !== undefined) return Number(parseDuration(text)) / 1e6;
  } catch {
    // The error is recorded below.
  }
  const got = text === undefined ? natsKind(part.value) : quoted(text);
  problems.error(part, `Expected response threshold to be a parseable time duration, got ${got}`);
  return 0;
}

/** Reads a subject, or a map with `subject` and `sampling`, which is a percentage or `headers`. */
function readLatency(part: Entry, problems: NatsProblems): LatencyReports | undefined {
  if (typeof part.value === "string") return { subject: part.value, sampling: 100 };
  if (!(part.value instanceof ConfigMap)) {
    problems.error(part, `Expected latency entry to be a map/struct or string, got ${natsKind(part.value)}`);
    return undefined;
  }
  const subject = textOf(part.value.find("subject"));
  if (subject === "") problems.error(part, "Latency subject required, but missing");
  const given = part.value.find("sampling")?.value ?? 100n;
  const isByHeaders = typeof given === "string" && given.trim().toLowerCase() === "headers";
  const sampling = isByHeaders ? 0 : Number(typeof given === "string" ? given.replace(/%$/, "") : given);
  if (!isByHeaders && !(Number.isInteger(sampling) && sampling >= 1 && sampling <= 100)) {
    problems.error(part, "bad sampling percentage, should be 1-100");
    return undefined;
  }
  return subject === "" ? undefined : { subject, sampling };
}

function readNames(entry: Entry, problems: NatsProblems): string[] {
  if (!Array.isArray(entry.value)) {
    problems.error(entry, `interface conversion: interface {} is ${natsKind(entry.value)}, not []interface {}`);
    return [];
  }
  return entry.value.map((node) => problems.string(node) ?? "");
}

function readImport(place: Node, map: ConfigMap, problems: NatsProblems): AccountImport | undefined {
  const result: Draft<AccountImport> = { kind: "stream", account: "", subject: "", to: "" };
  let prefix = "";
  for (const part of map.entries.values()) {
    const key = part.key.toLowerCase();
    if (key === "stream" || key === "service") {
      const kind = key === "stream" ? "Stream" : "Service";
      if (!(part.value instanceof ConfigMap)) {
        problems.error(part, `${kind} entry should be an account map, got ${natsKind(part.value)}`);
        return undefined;
      }
      result.kind = key;
      result.account = textOf(part.value.find("account"));
      result.subject = textOf(part.value.find("subject"));
      if (result.account === "" || result.subject === "") {
        problems.error(part, "Expect an account name and a subject");
        return undefined;
      }
    } else if (key === "to") result.to = problems.string(part) ?? "";
    else if (key === "prefix") prefix = problems.string(part) ?? "";
    else if (key === "share") result.share = problems.boolean(part) ?? false;
    else if (key === "allow_trace") result.allowsTrace = problems.boolean(part) ?? false;
    else problems.unknownField(part);
  }
  if (result.subject === "") return undefined;
  if (result.kind === "service" && result.allowsTrace !== undefined) {
    problems.error(place, "Detected allow_trace directive on a non-stream");
    return undefined;
  }
  if (result.kind === "stream" && prefix !== "") {
    const fault = result.to !== ""
      ? "Stream import can not have a 'prefix' and a 'to' property"
      : hasWildcard(prefix)
      ? "stream import prefix can not contain wildcard tokens"
      : undefined;
    if (fault !== undefined) {
      problems.error(place, fault);
      return undefined;
    }
    result.to = `${prefix.replace(/\.$/, "")}.${result.subject}`;
  }
  return { ...result, to: result.to || result.subject };
}

function textOf(entry: Entry | undefined): string {
  return typeof entry?.value === "string" ? entry.value : "";
}
