/** Detects mirrors and sources that would carry a message back into a stream that it came from. */
import type { StreamConfig, StreamSource, SubjectRule } from "../../../protocol/jetstream/mod.ts";
import { covers, overlap } from "../../../protocol/subjects/subjects.ts";
import { originFilters } from "./mirror_protocol.ts";

/** After this many steps the search ignores subjects, so that no configuration makes it slow. */
const EXACT_STEPS_MAX = 10_000;

export function originsOf({ mirror, sources = [] }: StreamConfig): readonly StreamSource[] {
  return mirror === undefined ? sources : [mirror];
}

/**
 * Follows the subjects of `config`'s messages through the filters and transforms of the local streams that copy them,
 * and returns whether any can reach `config` again. External origins are not visible from here.
 */
export function hasCycle(config: StreamConfig, others: readonly StreamConfig[]): boolean {
  const readers = Map.groupBy(
    [config, ...others.filter(({ name }) => name !== config.name)].flatMap((reader) =>
      originsOf(reader).filter(({ external }) => external === undefined).map((origin) => ({ reader, origin }))
    ),
    ({ origin }) => origin.name,
  );
  const seen = new Set<string>();
  const open = [{ stream: config.name, subjects: ">" }];
  for (const { stream, subjects } of open) {
    for (const { reader, origin } of readers.get(stream) ?? []) {
      for (const stored of copiedSubjects(subjects, origin, reader)) {
        if (reader === config) return true;
        const next = { stream: reader.name, subjects: seen.size < EXACT_STEPS_MAX ? stored : ">" };
        const key = `${next.stream} ${next.subjects}`;
        if (!seen.has(key)) open.push(next);
        seen.add(key);
      }
    }
  }
  return false;
}

/** Returns patterns that cover the subjects under which `reader` stores the origin's messages on `subjects`. */
function copiedSubjects(subjects: string, origin: StreamSource, { subject_transform: own }: StreamConfig): string[] {
  const rules = origin.subject_transforms ?? [{ src: originFilters(origin)[0] ?? ">", dest: "" }];
  const copied = rules.filter(({ src }) => overlap(subjects, src || ">")).map((rule) => transformed(subjects, rule));
  // A consumer that the user created also delivers the messages that no transform matches.
  if (origin.consumer !== undefined && !rules.some(({ src }) => covers(src || ">", subjects))) copied.push(subjects);
  if (own === undefined) return copied;
  return copied.flatMap((each) => overlap(each, own.src || ">") ? [each, transformed(each, own)] : [each]);
}

function transformed(subjects: string, { src, dest }: SubjectRule): string {
  if (dest === "" || dest === src) return intersection(subjects, src || ">");
  const tokens: string[] = [];
  for (const token of dest.split(".")) {
    if (/^\$\d+$|^\{\{\s*(wildcard|partition)\b/i.test(token)) tokens.push("*");
    // Other functions may return several tokens.
    else if (token.includes("{{")) return [...tokens, ">"].join(".");
    else tokens.push(token);
  }
  return tokens.join(".");
}

/** The patterns must overlap. */
function intersection(a: string, b: string): string {
  const [left, right] = [a.split("."), b.split(".")];
  const tokens: string[] = [];
  for (const [i, token] of left.entries()) {
    if (token === ">") return [...tokens, ...right.slice(i)].join(".");
    if (right[i] === ">") return [...tokens, ...left.slice(i)].join(".");
    tokens.push(token === "*" ? right[i]! : token);
  }
  return tokens.join(".");
}
