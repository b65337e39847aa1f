/** Finds secrets that are written as `"$NAME"`. Quotes make that text the secret, which anyone who has the file can guess. */
import { isSecret } from "./language/errors.ts";
import { ConfigMap, type Entry, type Node } from "./language/mod.ts";

/** A hash such as `$2a$11$…` has further dollar signs. */
const VARIABLE = /^\$(?:([A-Za-z_]\w*)|\{([A-Za-z_]\w*)\})$/;

/** A name in capitals is taken for a variable's even if none is set, as under `-check` outside the service. */
export function quotedVariables(tree: ConfigMap, isSet: (name: string) => boolean): string[] {
  const warningsOf = ({ key, file, at }: Entry, { value, text }: Node): string[] => {
    if (value instanceof ConfigMap) return quotedVariables(value, isSet);
    if (Array.isArray(value)) return value.flatMap((node) => warningsOf({ key, used: true, ...node }, node));
    const match = typeof value === "string" && text === undefined && isSecret(key) ? VARIABLE.exec(value) : null;
    const name = match?.[1] ?? match?.[2];
    if (name === undefined || !(/^[A-Z][A-Z0-9_]*$/.test(name) || isSet(name))) return [];
    return [
      `${file}:${at.line}:${at.column}: "${key}" is the text ${value} itself, because quotes keep a variable from ` +
      `being read; write $${name} without quotes`,
    ];
  };
  return [...tree.entries.values()].flatMap((entry) => warningsOf(entry, entry));
}
