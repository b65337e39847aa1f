/**
 * Checks that the sources are self-contained: no markers of unfinished work, no paths of a developer's machine, no
 * references to documents that a reader cannot open, and no private words where the field has a term.
 */

/** The patterns are concatenated so that this file does not match them. */
const unwanted: readonly [pattern: RegExp, remedy: string][] = [
  [
    new RegExp(`\\b(${["TO" + "DO", "FIX" + "ME", "X" + "XX"].join("|")})\\b`),
    "finish it, or say plainly in the docs what is missing",
  ],
  [
    new RegExp("(^|[\\s\"'`(])/(" + ["wo" + "rk", "ro" + "ot", "ho" + "me"].join("|") + ")/"),
    "use a path relative to the repository",
  ],
  [
    new RegExp("\\bsp" + "ec( [a-z][\\w-]*|$)|(?<!RFC \\d+,? )\\bsect" + "ions? \\d[\\d.]*"),
    "state the fact in place; only what everybody can open may be cited, such as an RFC by its number",
  ],
  [
    // Matches numbered rules and scenarios. CRC32, X509, UTF8 and P99 have more letters or higher numbers, and
    // S2 is a compression format.
    /\b(?!S2\b)(TS\d{1,3}|[CDEFILMPQST](1?\d|20))\b|(?<=est\(["'`])\d+\.\d+(?=: )/,
    "state the fact, or name the rule in words as src/raft/core/README.md and tests/simulation/README.md do",
  ],
  ...[
    ["agreed " + "upon", "committed"],
    ["stand" + "stills?", "disk stall"],
    // A released port has a member of this name.
    ["(?<!\\.)sque" + "ez\\w+\\b(?![?:])", "compact"],
    ["he" + "irs?", "preferred successor"],
    ["an" + "ew", "again"],
    ["recol" + "lect\\w*", "rebuild"],
    ["roll " + "call", "scatter-gather request"],
    ["processor " + "time", "CPU time"],
    ["a server " + "alone", "a standalone server"],
  ].map(([word, term]): [RegExp, string] => [new RegExp(`\\b${word}\\b`, "i"), `use the field's term: ${term}`]),
];

/** `files` maps paths from the repository root to their text. Returns one message per violation, with the remedy. */
export function wordViolations(files: ReadonlyMap<string, string>): string[] {
  const violations: string[] = [];
  for (const [path, text] of files) {
    for (const [index, line] of text.split("\n").entries()) {
      for (const [pattern, remedy] of unwanted) {
        const found = pattern.exec(line)?.[0].trim();
        if (found !== undefined) violations.push(`${path}:${index + 1}: ${found} does not belong here; ${remedy}`);
      }
    }
  }
  return violations;
}
