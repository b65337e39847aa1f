/** Extracts the string literals of the sources so that quoted log lines can be checked. */

const root = new URL("../../../src/", import.meta.url);

/** Shorter literals would match any line. */
const LENGTH_MIN = 12;

/** Returns the fixed parts of each literal. */
export function sourceLiterals(): string[][] {
  const texts = sourceFiles(root).flatMap((file) => textsOf(Deno.readTextFileSync(file)));
  const long = texts.filter((parts) => parts.join("").length >= LENGTH_MIN);
  // Drop the separator after a leading value, as in "${value}: text".
  for (const parts of long) if (parts[0] === "" && parts.length > 1) parts[1] = parts[1]!.replace(/^[\s:,;-]+/, "");
  return long;
}

/** Matches a literal with any values interpolated. */
export function patternOf(parts: readonly string[]): RegExp {
  return new RegExp(parts.map((part) => part.replaceAll(/[.*+?^${}()|[\]\\]/g, "\\$&")).join(".*"));
}

function sourceFiles(folder: URL): URL[] {
  return [...Deno.readDirSync(folder)].flatMap(({ name, isDirectory }) => {
    if (isDirectory) return sourceFiles(new URL(`${name}/`, folder));
    return name.endsWith(".ts") && !name.endsWith("_test.ts") ? [new URL(name, folder)] : [];
  });
}

/**
 * Returns each literal of a source as its fixed parts; concatenated literals count as one. The scanner handles only the
 * syntax that this project uses.
 */
export function textsOf(source: string): string[][] {
  const texts: string[][] = [];
  let end = -1;
  let at = 0;
  const literal = (parts: string[], next: number) => {
    const previous = texts.at(-1);
    if (previous !== undefined && end >= 0 && /^\s*\+\s*$/.test(source.slice(end, at))) {
      previous.push(previous.pop()! + parts[0]!, ...parts.slice(1));
    } else texts.push(parts);
    end = at = next;
  };
  while (at < source.length) {
    const rest = source.slice(at, at + 2);
    if (rest === "//") at = endOf(source, "\n", at);
    else if (rest === "/*") at = endOf(source, "*/", at);
    else if (rest[0] === "/" && /[(,=:[!&|?{};]\s*$/.test(source.slice(Math.max(0, at - 20), at))) {
      at += /^\/(?:\\.|\[(?:\\.|[^\]\\])*\]|[^/\\[])+\//.exec(source.slice(at, at + 500))?.[0].length ?? 1;
    } else if (rest[0] === '"' || rest[0] === "'") {
      const [text = ""] = /^(["'])(?:\\.|(?!\1).)*\1/.exec(source.slice(at)) ?? [];
      literal([unescaped(text.slice(1, -1))], at + Math.max(1, text.length));
    } else if (rest[0] === "`") {
      const { parts, next } = templateAt(source, at + 1);
      const inner = source.slice(at + 1, next - 1);
      literal(parts, next);
      // Interpolated expressions can contain literals too.
      if (inner.includes("${")) {
        texts.splice(-1, 0, ...[...inner.matchAll(/"((?:\\.|[^"\\])*)"/g)].map(([, text]) => [text!]));
      }
    } else at++;
  }
  return texts;
}

function endOf(source: string, mark: string, from: number): number {
  const found = source.indexOf(mark, from);
  return found < 0 ? source.length : found + mark.length;
}

/** The fixed parts of a template that begins at `at`. */
function templateAt(source: string, at: number): { parts: string[]; next: number } {
  const parts = [""];
  while (at < source.length && source[at] !== "`") {
    if (source[at] === "\\") {
      parts.push(parts.pop()! + unescaped(source.slice(at, at + 2)));
      at += 2;
    } else if (source.startsWith("${", at)) {
      at = expressionEnd(source, at + 2);
      parts.push("");
    } else parts.push(parts.pop()! + source[at++]);
  }
  return { parts, next: at + 1 };
}

function expressionEnd(source: string, at: number): number {
  for (let depth = 1; at < source.length; at++) {
    if (source[at] === "`") at = templateAt(source, at + 1).next - 1;
    else if (source[at] === "{") depth++;
    else if (source[at] === "}" && --depth === 0) return at + 1;
  }
  return at;
}

function unescaped(text: string): string {
  return text.replaceAll(/\\(.)/g, "$1");
}
