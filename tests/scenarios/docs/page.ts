/** Parses a page of the manual into blocks: commands to run, files to save and output to expect. */

const root = new URL("../../../", import.meta.url);

export interface Block {
  /** Page and line, for messages. */
  readonly place: string;
  /** The text of the nearest heading. */
  readonly section: string;
  readonly language: string;
  readonly text: string;
  /** The block is a file if the preceding paragraph ends with "`name.ext`:". */
  readonly file: string | undefined;
  /** The host, if the preceding paragraph ends with "on host1:"; {@link EACH} for "on each host:". */
  readonly host: string;
}

export const EACH = "each host";

/** The paths of all pages, from the repository's root. */
export function pagePaths(): string[] {
  const pages = [...Deno.readDirSync(new URL("docs", root))].map(({ name }) => name).filter((name) =>
    name.endsWith(".md")
  );
  return ["README.md", "CHANGELOG.md", "CONTRIBUTING.md", ...pages.toSorted().map((name) => `docs/${name}`)];
}

export function readPage(path: string): string {
  return Deno.readTextFileSync(new URL(path, root));
}

/** All fenced blocks of a page, in their order. */
export function blocksOf(path: string, page = readPage(path)): Block[] {
  const blocks: Block[] = [];
  let section = "";
  let before = "";
  let open:
    | { readonly language: string; readonly line: number; readonly indent: number; readonly lines: string[] }
    | undefined;
  for (const [i, line] of page.split("\n").entries()) {
    const fence = /^ *```(\w*)$/.exec(line);
    if (open !== undefined && fence !== null) {
      const file = /`([\w.-]+\.\w+)`(?: on (?:host\d|each host))?:$/.exec(before)?.[1];
      const host = /\b[Oo]n (host\d|each host):$/.exec(before)?.[1] ?? "";
      const { language, lines } = open;
      blocks.push({ place: `${path}:${open.line}`, section, language, text: lines.join("\n"), file, host });
      open = undefined;
      before = "";
    } else if (open !== undefined) open.lines.push(line.slice(open.indent).trimEnd());
    else if (fence !== null) open = { language: fence[1]!, line: i + 1, indent: line.indexOf("`"), lines: [] };
    else if (/^#+ /.test(line)) section = line.replace(/^#+ /, "");
    // The formatter may wrap a paragraph anywhere.
    else if (line.trim() !== "") before = `${before} ${line.trim()}`;
  }
  return blocks;
}

/** The commands of a shell block: lines ended by `\` are joined, comments left out. */
export function commandsOf(text: string): string[] {
  return text.replaceAll(/\\\n\s*/g, "").split("\n").map((line) => line.replace(/(^|\s+)# .*$/, "").trim())
    .filter((line) => line !== "");
}

/** Splits a simple command into words. Only quotes are interpreted. */
export function wordsOf(command: string): string[] {
  return [...command.matchAll(/(?:[^\s'"]|'[^']*'|"[^"]*")+/g)].map(([word]) => word.replaceAll(/['"]/g, ""));
}

/** The link anchor of a heading. */
export function anchorOf(heading: string): string {
  return heading.toLowerCase().replaceAll(/[^\p{L}\p{N}\s_-]/gu, "").replaceAll(" ", "-");
}
