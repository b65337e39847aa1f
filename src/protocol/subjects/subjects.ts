/** The NATS subjects of a streaming cluster, and which names a channel may have. */
import type { ByteText, PlainText } from "../bytes/byte_text.ts";
import type { ServerInfo } from "../messages/stored_records.ts";

/** The subjects that a new server of this cluster id would use; an existing store's record takes precedence. */
export function serverInfo(clusterId: string, discoverPrefix: string, nodeId: string): ServerInfo {
  return {
    clusterId,
    discovery: `${discoverPrefix}.${clusterId}`,
    publish: `_STAN.pub.${clusterId}`,
    subscribe: `_STAN.sub.${clusterId}`,
    unsubscribe: `_STAN.unsub.${clusterId}`,
    close: `_STAN.close.${clusterId}`,
    subClose: `_STAN.subclose.${clusterId}`,
    acksSubs: `_STAN.ack.${clusterId}`,
    nodeId,
    clusterIdentity: "",
    mode: "",
  };
}

/** The subject of client pings. */
export function pingSubject(info: ServerInfo): string {
  return `${info.discovery}.pings`;
}

/** The subject on which the active and standby servers of a fault tolerance group exchange heartbeats. */
export function faultToleranceSubject(clusterId: string, group: string): string {
  return `_STAN.ft.${clusterId}.${group}`;
}

/** Matches the subjects of all fault tolerance groups of a cluster id. */
export function allFaultToleranceSubjects(clusterId: string): string {
  return `_STAN.ft.${clusterId}.>`;
}

/** The subject on which partitioned servers compare their channels. */
export function partitionSubject(clusterId: string): string {
  return `_STAN.part.${clusterId}`;
}

/** Whether `name` may be a channel: no empty token, no `/`, no `*` or `>` anywhere. Everything else is allowed. */
export function isChannelName(name: string): boolean {
  if (name.length === 0) return false;
  let previous = DOT;
  for (let i = 0; i < name.length; i++) {
    const code = name.charCodeAt(i);
    if (code === DOT && previous === DOT) return false;
    if (code === SLASH || code === STAR || code === GREATER) return false;
    previous = code;
  }
  return previous !== DOT;
}

const DOT = 0x2e;
const SLASH = 0x2f;
const STAR = 0x2a;
const GREATER = 0x3e;

/** Whether `name` is valid in the list of limits or partitions: wildcards are whole tokens, and `>` is last. */
export function isChannelPattern(name: string): boolean {
  if (name.includes("/")) return false;
  const tokens = name.split(".");
  return tokens.every((token, i) =>
    token !== "" &&
    (token === "*" || (token === ">" && i === tokens.length - 1) || !(token.includes("*") || token.includes(">")))
  );
}

export function tokenCount(subject: string): number {
  let count = 1;
  for (let i = 0; i < subject.length; i++) if (subject.charCodeAt(i) === DOT) count++;
  return count;
}

/** Whether `pattern` has a wildcard token. */
export function hasWildcard(pattern: string): boolean {
  return /(^|\.)[*>](\.|$)/.test(pattern);
}

/** Whether a published subject, taken literally, matches a pattern. */
export function matches(pattern: PlainText, subject: PlainText): boolean;
export function matches(pattern: ByteText, subject: ByteText): boolean;
export function matches(pattern: string, subject: string): boolean {
  if (pattern === subject) return true;
  const wanted = pattern.split(".");
  const tokens = subject.split(".");
  for (let i = 0; i < wanted.length; i++) {
    if (wanted[i] === ">" && i === wanted.length - 1) return tokens.length > i;
    if (i >= tokens.length || (wanted[i] !== "*" && wanted[i] !== tokens[i])) return false;
  }
  return tokens.length === wanted.length;
}

/** Whether everything that `narrow` matches is matched by `wide` too. */
export function covers(wide: PlainText, narrow: PlainText): boolean;
export function covers(wide: ByteText, narrow: ByteText): boolean;
export function covers(wide: string, narrow: string): boolean {
  // A purge calls this for every consumer, so the patterns are not split.
  let inner = 0;
  for (let outer = 0; outer <= wide.length;) {
    if (inner > narrow.length) return false;
    if (isFinalWildcard(wide, outer)) return true;
    // The `>` of the narrow pattern can match more than one token.
    if (isFinalWildcard(narrow, inner)) return false;
    const outerEnd = tokenEnd(wide, outer);
    const innerEnd = tokenEnd(narrow, inner);
    if (outerEnd !== outer + 1 || wide.charCodeAt(outer) !== STAR) {
      if (outerEnd - outer !== innerEnd - inner) return false;
      while (outer < outerEnd) if (wide.charCodeAt(outer++) !== narrow.charCodeAt(inner++)) return false;
    }
    outer = outerEnd + 1;
    inner = innerEnd + 1;
  }
  return inner > narrow.length;
}

function isFinalWildcard(pattern: string, tokenStart: number): boolean {
  return tokenStart === pattern.length - 1 && pattern.charCodeAt(tokenStart) === GREATER;
}

function tokenEnd(pattern: string, at: number): number {
  while (at < pattern.length && pattern.charCodeAt(at) !== DOT) at++;
  return at;
}

/** Whether some subject matches both patterns. */
export function overlap(a: PlainText, b: PlainText): boolean;
export function overlap(a: ByteText, b: ByteText): boolean;
export function overlap(a: string, b: string): boolean {
  // A search compares one pattern, which may be long, with all subjects, so the patterns are not split.
  for (let left = 0, right = 0;;) {
    if (left > a.length || right > b.length) return left > a.length && right > b.length;
    if (isToken(a, left, GREATER) || isToken(b, right, GREATER)) return true;
    if (isToken(a, left, STAR) || isToken(b, right, STAR)) [left, right] = [tokenEnd(a, left), tokenEnd(b, right)];
    else {
      for (; left < a.length && a.charCodeAt(left) !== DOT; left++, right++) {
        if (a.charCodeAt(left) !== b.charCodeAt(right)) return false;
      }
      if (right < b.length && b.charCodeAt(right) !== DOT) return false;
    }
    left++;
    right++;
  }
}

/** Whether the token at `start` consists of this one character. */
function isToken(pattern: string, start: number, character: number): boolean {
  return pattern.charCodeAt(start) === character &&
    (start + 1 === pattern.length || pattern.charCodeAt(start + 1) === DOT);
}

/** The first of `names` that overlaps with one of `others`. */
export function firstOverlap(names: readonly string[], others: readonly string[]): string | undefined {
  const literal = new Set(others);
  const patterns = others.filter(hasWildcard);
  return names.find((name) =>
    literal.has(name) || (hasWildcard(name) ? others : patterns).some((other) => overlap(other, name))
  );
}

/** Returns the key by which names are compared, so that two channels never differ only in case. */
export function foldCase(name: string): string {
  return name.toLowerCase();
}
