/**
 * Finds control characters in configuration strings. Most come from Windows paths whose backslashes were read as
 * escapes.
 */
import { ConfigMap, type Entry, type Node } from "./language/mod.ts";

const REMEDY = "in double quotes a backslash begins such a character: write paths with / or double each backslash";

/** Returns a warning for each value with a control character. The value is not shown, because it may be a secret. */
export function hiddenCharacters(tree: ConfigMap): string[] {
  return [...tree.entries.values()].flatMap((entry) => hiddenIn(entry, entry));
}

function hiddenIn({ key, file, at }: Entry, { value }: Node): string[] {
  if (value instanceof ConfigMap) return hiddenCharacters(value);
  if (Array.isArray(value)) return value.flatMap((node) => hiddenIn({ key, used: true, ...node }, node));
  // deno-lint-ignore no-control-regex
  const hidden = typeof value === "string" ? /[\0-\x1f\x7f]/.exec(value)?.[0] : undefined;
  if (hidden === undefined) return [];
  return [`${file}:${at.line}:${at.column}: "${key}" holds ${nameOf(hidden)}; ${REMEDY}`];
}

function nameOf(character: string): string {
  if (character === "\n") return "a line feed (\\n)";
  if (character === "\r") return "a carriage return (\\r)";
  if (character === "\t") return "a tab (\\t)";
  return `the control character \\x${character.charCodeAt(0).toString(16).padStart(2, "0")}`;
}
