/** Checks that every folder of `src/` has a `mod.ts` that describes it, and that every file begins with a comment. */

/** Folders without a `mod.ts`, whose files are independent and imported directly. */
const openFolders = ["src", "src/ports", "src/compose/plugins", "src/compose/wiring", "src/protocol"];

/** Folders whose subfolders only group files by job. Such a subfolder needs no `mod.ts`. */
const groupingFolders = [
  "src/commands/operator/",
  "src/compose/wiring/",
  "src/protocol/",
  "src/server/jetstream/",
  "src/server/replica/",
  "src/system/",
];

/** The groups of the embedded server's own files. Its other subfolders are modules. */
const embeddedGroups = ["accounts", "bus", "listeners", "messages"].map((name) => `src/nats/embedded/${name}`);

function isOpen(folder: string): boolean {
  return openFolders.includes(folder) || embeddedGroups.includes(folder) ||
    groupingFolders.some((parent) => folder.startsWith(parent));
}

/** `files` maps paths from the repository root to their text. Returns one message per violation, with the remedy. */
export function entryPointViolations(files: ReadonlyMap<string, string>): string[] {
  const violations: string[] = [];
  const folders = new Set<string>();
  for (const [path, text] of files) {
    if (!path.startsWith("src/") || !path.endsWith(".ts") || path.endsWith("_test.ts")) continue;
    if (!text.startsWith("/** ") && !text.startsWith("/**\n")) {
      violations.push(`${path} does not say what it is; begin it with one sentence in /** … */`);
    }
    folders.add(path.slice(0, path.lastIndexOf("/")));
  }
  for (const folder of folders) {
    const entryPoint = files.get(`${folder}/mod.ts`);
    if (entryPoint === undefined && isOpen(folder)) continue;
    if (entryPoint === undefined) {
      violations.push(`${folder} has no entry point; add a mod.ts that exports what others may use`);
    } else if (!statesBoundary(entryPoint)) {
      violations.push(
        `${folder}/mod.ts does not introduce its folder; say in its first comment what the folder does and what it ` +
          "does not depend on",
      );
    }
  }
  return violations.sort();
}

/** Whether the first comment says what the folder must stay independent of. */
function statesBoundary(text: string): boolean {
  const comment = text.slice(0, Math.max(0, text.indexOf("*/"))).replaceAll(/\n \*/g, "");
  return /\b(must not|(does|do) not (depend|know|interpret|use)|depends on (no|neither)|independent of)\b/i.test(
    comment,
  );
}

/** Checks that every file named by a README or the design notes in `src/` or `tests/` exists. */
export function mapViolations(files: ReadonlyMap<string, string>): string[] {
  const paths = [...files.keys()];
  const exists = (name: string) => paths.some((path) => path === name || path.endsWith(`/${name}`));
  return paths.filter((path) => /^(src|tests)\/(.+\/)?(README|DESIGN)\.md$/.test(path)).flatMap((map) => {
    const named = new Set(
      [...files.get(map)!.matchAll(/`(?:\.\.\/)*([\w/]+\.(?:ts|txt))`/g)].map((match) => match[1]!),
    );
    return [...named].filter((name) => !exists(name))
      .map((name) => `${map} names ${name}, which does not exist; correct it`);
  });
}
