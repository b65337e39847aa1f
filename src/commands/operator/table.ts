/** Formats tables for the terminal. */

/** Escapes control characters in user-supplied text, which would otherwise act on the terminal. */
export function shown(text: string): string {
  return text.replaceAll(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu, (character) => {
    return `\\u{${character.codePointAt(0)!.toString(16)}}`;
  });
}

/** Aligns columns under their titles; numbers are right-aligned. */
export function table(titles: readonly string[], rows: readonly (readonly (string | number)[])[]): string {
  const lines = [
    titles,
    ...rows.map((row) => row.map((cell) => typeof cell === "string" ? shown(cell) : String(cell))),
  ];
  const widths = titles.map((_, column) => lines.reduce((most, line) => Math.max(most, line[column]!.length), 0));
  const isNumber = titles.map((_, column) => rows.length > 0 && rows.every((row) => typeof row[column] === "number"));
  return lines.map((line) => {
    const cells = line.map((cell, column) =>
      isNumber[column] ? cell.padStart(widths[column]!) : cell.padEnd(widths[column]!)
    );
    return cells.join("  ").trimEnd();
  }).join("\n");
}

/** Formats one name and value per line. */
export function lines(values: Readonly<Record<string, string | number | boolean>>): string {
  const width = Math.max(...Object.keys(values).map((name) => name.length));
  return Object.entries(values).map(([name, value]) => `${name.padEnd(width)}  ${shown(String(value))}`.trimEnd())
    .join("\n");
}
