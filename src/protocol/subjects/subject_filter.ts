/** Subject patterns that are compiled once and matched against many subjects. */
import { type ByteRun, sameBytes } from "../bytes/bytes.ts";
import { hasWildcard } from "./subjects.ts";

export type SubjectFilter = (subject: string) => boolean;

/** Returns a predicate for the subjects that match `pattern`. */
export function subjectFilter(pattern: string): SubjectFilter {
  if (pattern === ">") return () => true;
  if (!hasWildcard(pattern)) return (subject) => subject === pattern;
  const tokens = pattern.split(".");
  if (pattern.endsWith(".>") && !hasWildcard(pattern.slice(0, -2))) {
    const prefix = pattern.slice(0, -1);
    return (subject) => subject.length > prefix.length && subject.startsWith(prefix);
  }
  // Not a regular expression: compiling one fails for the long patterns that a client can send.
  const isOpen = tokens.at(-1) === ">";
  if (isOpen) tokens.pop();
  return (subject) => {
    let start = 0;
    for (const token of tokens) {
      const dot = subject.indexOf(".", start);
      const end = dot < 0 ? subject.length : dot;
      if (token === "*" ? end <= start : end - start !== token.length || !subject.startsWith(token, start)) {
        return false;
      }
      start = end + 1;
    }
    return isOpen ? start < subject.length : start > subject.length;
  };
}

/** Like {@link SubjectFilter}, for subjects in bytes. It allocates nothing. */
export type ByteFilter = (subject: ByteRun) => boolean;

const DOT = 0x2e;
const STAR = 0x2a;
const encoder = new TextEncoder();

/** Returns a predicate for the subjects that match `pattern`. */
export function byteFilter(pattern: string): ByteFilter {
  if (pattern === ">") return () => true;
  const isOpen = pattern.endsWith(".>");
  const text = encoder.encode(isOpen ? pattern.slice(0, -1) : pattern);
  /** Where each literal segment ends: at a `*`, or at the end of the text. */
  const stops: number[] = [];
  for (let i = 0; i < text.length; i++) {
    if (text[i] === STAR && (text[i - 1] ?? DOT) === DOT && (text[i + 1] ?? DOT) === DOT) stops.push(i);
  }
  stops.push(text.length);
  return ({ bytes, start, end }) => {
    let at = start;
    let from = 0;
    for (const stop of stops) {
      const next = at + stop - from;
      if (next > end || !sameBytes(text, from, stop, bytes, at, next)) return false;
      at = next;
      if (stop === text.length) break;
      while (at < end && bytes[at] !== DOT) at++;
      if (at === next) return false;
      from = stop + 1;
    }
    return isOpen ? at < end : at === end;
  };
}

/** Returns a predicate for the subjects that match any of the patterns. An empty list matches all subjects. */
export function anyByteFilter(patterns: readonly string[]): ByteFilter {
  const filters = patterns.map(byteFilter);
  const [first = () => true] = filters;
  return filters.length < 2 ? first : (subject) => filters.some((filter) => filter(subject));
}
