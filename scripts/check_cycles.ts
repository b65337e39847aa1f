/**
 * Checks for import cycles. Across folders every import counts, because folders that share types in both directions are
 * really one. Inside a folder only run-time imports count, because those make initialization depend on load order.
 */

/** `files` maps paths from the repository root to their text. Returns one message per cycle, with the remedy. */
export function cycleViolations(files: ReadonlyMap<string, string>): string[] {
  const sources = [...files].filter(([path]) => /^(src\/.+|[^/]+)(?<!_test)\.ts$/.test(path));
  const graph = (imports: (path: string, text: string) => string[]) =>
    new Map(sources.map(([path, text]) => [path, imports(path, text)]));
  const spansFolders = (cycle: string[]) => new Set(cycle.map(folderOf)).size > 1;
  const across = cyclesIn(graph((path, text) => importsOf(path, text, "all"))).filter(spansFolders);
  const inside = cyclesIn(graph((path, text) => importsOf(path, text, "run time")))
    .filter((cycle) => !spansFolders(cycle));
  return [
    ...across.map((cycle) => `${cycle.join(", ")} import each other; move what they share to a lower folder`),
    ...inside.map((cycle) =>
      `${cycle.join(", ")} import each other at run time; move what they share to a new file, or use \`import type\``
    ),
  ].sort();
}

function folderOf(path: string): string {
  return path.slice(0, path.lastIndexOf("/") + 1);
}

function importsOf(path: string, text: string, which: "all" | "run time"): string[] {
  return [...text.matchAll(/^(?:import|export)\b([^;"]*?)(?:from)?\s+"(\.[^"]+)"/gm)]
    .filter(([, names]) => !names!.includes("=") && (which === "all" || !namesOnlyTypes(names!)))
    .map(([, , specifier]) => new URL(specifier!, `file:///${path}`).pathname.slice(1));
}

function namesOnlyTypes(clause: string): boolean {
  return /^\s*(type\s|\{(\s*type\s[^,}]+,?)+\s*\}\s*$)/.test(clause);
}

/** Returns the strongly connected components with more than one file (Tarjan's algorithm). */
function cyclesIn(imports: ReadonlyMap<string, readonly string[]>): string[][] {
  const index = new Map<string, number>();
  const lowLink = new Map<string, number>();
  const stack: string[] = [];
  const onStack = new Set<string>();
  const cycles: string[][] = [];
  const visit = (path: string): void => {
    index.set(path, index.size);
    lowLink.set(path, index.get(path)!);
    stack.push(path);
    onStack.add(path);
    for (const next of imports.get(path)!) {
      if (!imports.has(next)) continue;
      if (!index.has(next)) visit(next);
      if (onStack.has(next)) lowLink.set(path, Math.min(lowLink.get(path)!, lowLink.get(next)!));
    }
    if (lowLink.get(path) !== index.get(path)) return;
    const component = stack.splice(stack.indexOf(path));
    for (const each of component) onStack.delete(each);
    if (component.length > 1) cycles.push(component.sort());
  };
  for (const path of imports.keys()) if (!index.has(path)) visit(path);
  return cycles;
}
