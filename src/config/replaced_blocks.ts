/** Finds blocks of a configuration file that a later block of the same name replaces. */
import { ConfigMap, type Node } from "./language/mod.ts";

/** Returns a warning for each, because the author may expect the two blocks to be merged. */
export function replacedBlocks(tree: ConfigMap): string[] {
  const here = tree.replaced.map(({ gone, by: { key, file, at } }) => {
    const other = `${gone.file}:${gone.at.line}:${gone.at.column}`;
    const what = `"${key}" takes the place of the one at ${other}, of which nothing counts: make one of the two`;
    return `${file}:${at.line}:${at.column}: ${what}`;
  });
  return [...here, ...[...tree.entries.values()].flatMap(({ value }) => replacedIn(value))];
}

function replacedIn(value: Node["value"]): string[] {
  if (value instanceof ConfigMap) return replacedBlocks(value);
  return Array.isArray(value) ? value.flatMap((node) => replacedIn(node.value)) : [];
}
