import assert from "node:assert/strict";
import { wordViolations } from "./check_words.ts";

Deno.test("words: unfinished marks and machine paths are found with their line", () => {
  const mark = "FIX" + "ME";
  const folder = "/ho" + "me/";
  const violations = wordViolations(
    new Map([["src/a.ts", `fine\n// ${mark}: later\n`], ["docs/b.md", `see \`${folder}me/x\``]]),
  );
  assert.equal(violations.length, 2);
  assert.match(violations[0]!, /^src\/a\.ts:2: .* does not belong here; finish it/);
  assert.match(violations[1]!, /^docs\/b\.md:1: .* does not belong here; use a path relative/);
});

Deno.test("words: a private word is reported with the field's term", () => {
  const violations = wordViolations(new Map([["src/a.ts", `// The entry is agreed ${"upon"}, and their log grows.`]]));
  assert.equal(violations.length, 1);
  assert.match(violations[0]!, /use the field's term: committed$/);
});

Deno.test("words: other words are fine", () => {
  assert.deepEqual(wordViolations(new Map([["a.md", "a mastodon at https://example.org/home/ and homework/x"]])), []);
});

Deno.test("words: references to private documents and numbered rules are reported", () => {
  const [spec, section] = ["sp" + "ec clustering", "sect" + "ion 5.6"];
  const rule = (letter: string, number: number) => `${letter}${number}`;
  const lines = [
    `// kept (${spec})`,
    `see ${section}`,
    `Deno.test("5.4${":"} it works", `,
    `// a log is not trusted (${rule("P", 12)})`,
    `"${rule("TS", 96)}: a disk goes back"`,
    `${rule("I", 8)} and what follows`,
  ];
  const violations = wordViolations(new Map([["src/a.ts", lines.join("\n")]]));
  assert.equal(violations.length, lines.length, violations.join("\n"));
  assert.match(violations[0]!, /^src\/a\.ts:1: .* does not belong here; state the fact in place/);
  assert.match(violations[3]!, /^src\/a\.ts:4: P\d+ does not belong here; state the fact, or name the rule in words/);
});

Deno.test("words: standards, types, percentiles and colours are not taken for rules", () => {
  const text =
    "CRC32 CRC-32C SHA256 UTF8 UTF-16 X509 IPV4 MP3 ISO8601 BASE32 UINT64 INT32 POLY1305 P50 P99 #F00 0xE7 H2 S2 " +
    "RFC 2253, section 2.4; RFC 8446 section 4.1.3; the specification; in this section; version 0.25.6; log.slice(1.5)";
  assert.deepEqual(wordViolations(new Map([["src/a.ts", text]])), []);
});
