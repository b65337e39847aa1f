/** Compares the configuration language with the Go server's results for the same texts. */
import assert from "node:assert/strict";
import { STORES } from "../compose/plugin_list.ts";
import { parseCommandLine } from "./with_files.ts";
import { ConfigError } from "./language/errors.ts";
import type { CommandLineIo } from "./command_line.ts";
import { parseFile, parseText } from "./language/parser.ts";
import { savedText } from "../protocol/bytes/saved_text.ts";
import { ConfigMap, shownValue } from "./language/tree.ts";

const folder = new URL("../../tests/golden/config_language/", import.meta.url);

function missing(): never {
  throw Object.assign(new Error("not there"), { code: "ENOENT" });
}

function fixture(files: Record<string, string> = {}, env: Record<string, string> = {}): CommandLineIo {
  return { read: (path) => files[path] ?? missing(), env: (name) => env[name], stores: STORES };
}

function valueOrError(text: string, io = fixture()): { value: string } | { error: string } {
  try {
    return { value: shownValue(parseText(text, "b.conf", io)) };
  } catch (cause) {
    assert.ok(cause instanceof ConfigError, String(cause));
    return { error: cause.message };
  }
}

const recorded = JSON.parse(Deno.readTextFileSync(new URL("language.json", folder))) as { text: string }[];

/** For an escape that the end of the file cuts off, the Go server also shows the preceding character. */
const cutEscape = {
  error: "Parse error on line 1: 'Expected two hexadecimal digits after '\\x', but hit end of line'",
};

for (const { text, ...expected } of recorded) {
  Deno.test(`language: ${JSON.stringify(text)}`, () => {
    const result = valueOrError(text);
    // This server adds what is wrong with it.
    const [clearer, place] = "error" in result
      ? /^(config is invalid .*?): ".*" on line \d has no value$/.exec(result.error) ?? []
      : [];
    if (clearer !== undefined) return assert.deepEqual({ error: place }, expected);
    assert.deepEqual(result, text === 'a: "\\x4' ? cutEscape : expected);
  });
}

Deno.test("a key at the end of the file without a value is named with its line", () => {
  assert.deepEqual(valueOrError("a: 1\nport\n"), {
    error: 'config is invalid (b.conf:3:1): "port" on line 2 has no value',
  });
});

/** Texts for which this server's error differs, with the reason. */
const otherErrors = new Map<string, string>([
  // This server's error is clearer.
  [
    "accounts: {A: { mappings: { foo: [{weight: 5}]} }}",
    "t.conf:1:35: Missing destination of mapping\n\n",
  ],
  [
    "accounts: {A: { mappings: { foo: [{destination: y, weight: 60},{destination: z, weight: 60}]} }}",
    't.conf:1:28: Error adding mapping for "foo" : the weights are 120 together, more than 100\n\n',
  ],
  ["server_tags: [5 ]", "t.conf:1:0: error parsing tags: unsupported type int64\n\n"],
  [
    "accounts: {A: { mappings: { foo: [{destination: y, weight: true}]} }}",
    "t.conf:1:51: Unknown entry type for weight of true\n\n",
  ],
]);

/** For a map with two mistakes, the Go server reports a random one. */
const nondeterministic = [
  "accounts: {A: { exports: [ {service: x, stream: y} ]}}",
  "accounts: {A: { exports: [ {stream: x, service: y} ]}}",
];

const mistakes = JSON.parse(Deno.readTextFileSync(new URL("nats_errors.json", folder))) as {
  text: string;
  stderr: string;
}[];

for (const { text, stderr } of mistakes) {
  if (nondeterministic.includes(text)) continue;
  Deno.test(`NATS part: ${JSON.stringify(text)}`, () => {
    const result = parseCommandLine(["-c", "t.conf", "-sc", "none.conf"], fixture({ "t.conf": text }));
    assert.equal(result.kind, "exit");
    const expected = otherErrors.get(text) ?? stderr;
    assert.deepEqual(
      sortedLines(result.kind === "exit" ? result.stderr.replaceAll(/.*: hint: .*\n/g, "") : ""),
      sortedLines(expected),
    );
  });
}

Deno.test("every streaming key with values of every type", () => {
  const cases = JSON.parse(Deno.readTextFileSync(new URL("streaming_errors.json", folder))) as {
    text: string;
    stderr: string;
  }[];
  for (const { text, stderr } of cases) {
    const result = parseCommandLine(["-c", "t.conf", "-mb", "x"], fixture({ "t.conf": text }));
    assert.deepEqual(result, { kind: "exit", code: 1, stdout: "", stderr }, text);
  }
  assert.ok(cases.length > 600);
});

Deno.test("every flag with a word and a number", () => {
  const cases = JSON.parse(Deno.readTextFileSync(new URL("flags.json", folder))) as {
    args: string[];
    code: number;
    stderr: string;
  }[];
  for (const { args, code, stderr } of cases) {
    const result = parseCommandLine(args, fixture());
    assert.equal(result.kind, "exit", args.join(" "));
    if (result.kind === "exit") assert.deepEqual([result.code, result.stderr], [code, stderr], args.join(" "));
  }
  assert.ok(cases.length > 200);
});

/** The Go server lists errors in no order. */
function sortedLines(text: string): string[] {
  return text.split("\n").sort();
}

Deno.test("a key without value before the end of its map is an error that says so", () => {
  assert.deepEqual(valueOrError("a {\n b: }\n"), {
    error: "Parse error on line 2: 'Expected a value for the key \"b\", but got '}' instead.'",
  });
});

Deno.test("an unknown size suffix is an error with its line", () => {
  const result = valueOrError("a: 1\nb: 10kbb\n");
  assert.match("error" in result ? result.error : "", /^Parse error on line 2: 'Unknown size suffix in 10kbb;/);
});

Deno.test("a size beyond 64 bits is an error instead of another number", () => {
  assert.deepEqual(valueOrError("a: 9223372036854775807k\n"), {
    error: "integer '9223372036854775807k' is out of the range",
  });
});

/** Parses a file that consists of these bytes. */
function savedAs(...parts: (string | number[])[]): { value: string } | { error: string } {
  const bytes = parts.flatMap((part) => typeof part === "string" ? [...new TextEncoder().encode(part)] : part);
  return valueOrError(savedText(Uint8Array.from(bytes)));
}

function utf16(text: string, littleEndian: boolean): number[] {
  return [...text].flatMap((character) => {
    const [low, high] = [character.charCodeAt(0) & 0xff, character.charCodeAt(0) >> 8];
    return littleEndian ? [low, high] : [high, low];
  });
}

Deno.test("a UTF-16 file with a byte order mark is read in either byte order", () => {
  for (const littleEndian of [true, false]) {
    assert.deepEqual(savedAs(utf16("\ufeffdir: données\r\n", littleEndian)), { value: "map[dir:données]" });
  }
});

Deno.test("invalid UTF-8 is refused in names and values, with its position", () => {
  const error = (place: string, byte: string) => ({
    error: `b.conf:${place}: the byte 0x${byte} is not valid UTF-8: save the file as UTF-8`,
  });
  assert.deepEqual(savedAs('a: "é"\ndir: "donn', [0xe9], 'es"\n'), error("2:11", "e9"));
  assert.deepEqual(savedAs("dir: donn", [0xe9], "es"), error("1:10", "e9"));
  assert.deepEqual(savedAs("a {\n  cl", [0xe9], ": 1 }"), error("2:5", "e9"));
  assert.deepEqual(savedAs("dir: '", [0xc3], "'"), error("1:7", "c3"));
  assert.deepEqual(savedAs(utf16("port: 1\n", true)), error("1:2", "00"));
  assert.deepEqual(savedAs("# donn", [0xe9], "es\na: 5 // ", [0xff]), { value: "map[a:5]" });
});

Deno.test("look-alike blanks and quotation marks do not become part of a name", () => {
  const file = "\u00a0\u00a0dir\u00a0:\u00a0/my\u00a0data\u00a0\n\u200bport:\u00a04222\u202f# x\nid: 'a'\u00a0\n";
  assert.deepEqual(valueOrError(file), { value: "map[dir:/my\u00a0data id:a port:4222]" });
  const error = "Parse error on line 2: 'Expected a straight quotation mark, but got `“` instead.'";
  for (const line of ["dir: “/data”", "“dir”: /data", "a { “dir”: 1 }"]) {
    assert.deepEqual(valueOrError(`\n${line}`), { error }, line);
  }
  assert.deepEqual(valueOrError('dir: "“/data”"'), { value: "map[dir:“/data”]" });
});

Deno.test("an environment variable that is not valid text is named in the error", () => {
  const env = () => {
    throw new Error("not valid unicode");
  };
  const error = "the environment variable DATA is not valid UTF-8";
  assert.deepEqual(valueOrError("dir: $DATA", { ...fixture(), env }), { error });
});

Deno.test("a byte order mark is skipped", () => {
  assert.deepEqual(valueOrError("\ufeffa: 5\n"), { value: "map[a:5]" });
});

Deno.test("trailing closing braces are ignored", () => {
  assert.deepEqual(valueOrError("a: 5\n}\n}\n"), { value: "map[a:5]" });
});

Deno.test("a block string may end the file or have Windows line ends", () => {
  assert.deepEqual(valueOrError("a: (\nx\n)"), { value: "map[a:\nx\n]" });
  assert.deepEqual(valueOrError("a: (\r\nx\r\n)\r\nb: 5\r\n"), { value: "map[a:\r\nx\r\n b:5]" });
});

Deno.test("environment variables are parsed as values of the language", () => {
  const env = { N: "7", S: '"a b"', T: "a b", L: "[x, y]", EMPTY: "", SELF: "$SELF" };
  assert.deepEqual(valueOrError("a: $N, b: $S, c: $L, d: $EMPTY\n", fixture({}, env)), {
    value: "map[a:7 b:a b c:[x y] d:]",
  });
  assert.deepEqual(valueOrError("a: $T\n", fixture({}, env)), { value: "map[a:a b]" });
  const self = valueOrError("a: $SELF\n", fixture({}, env));
  assert.match("error" in self ? self.error : "", /variables refer to one another deeper than 20 levels$/);
});

Deno.test("included files: relative to the including file, last definition wins, positions of their own", () => {
  const files = {
    "conf/main.conf": 'a: 1\ninclude "parts/one.conf"\nb: 3\nc: $z\n',
    "conf/parts/one.conf": "a: 2\nb: 2\nz: 9\ninclude ../two.conf\n",
    "conf/two.conf": "d: 4\n",
  };
  const tree = parseFile("conf/main.conf", fixture(files));
  assert.equal(shownValue(tree), "map[a:2 b:3 c:9 d:4 z:9]");
  const { file, at } = tree.entries.get("d") ?? {};
  assert.deepEqual([file, at], ["conf/two.conf", { line: 1, column: 0 }]);
});

Deno.test("files that include themselves are refused", () => {
  const result = valueOrError('include "b.conf"\n', fixture({ "b.conf": 'include "b.conf"\n' }));
  assert.match("error" in result ? result.error : "", /files include one another deeper than 20 levels$/);
});

Deno.test("positions: columns count bytes, from 0 on line 1 and from 1 later", () => {
  const tree = parseText("a: 1, bb: 2\n  c: 3; 'd': 4\nx: é; e: 5\n", "b.conf", fixture());
  const places = [...tree.entries.values()].map(({ key, at }) => `${key} ${at.line}:${at.column}`);
  assert.deepEqual(places, ["a 1:0", "bb 1:6", "c 2:3", "d 2:10", "x 3:1", "e 3:8"]);
});

Deno.test("a variable that doubles itself does not fill the memory", () => {
  const lines = ["a0: [x, x]"];
  for (let i = 1; i <= 60; i++) lines.push(`a${i}: [$a${i - 1}, $a${i - 1}]`);
  const result = valueOrError(`${lines.join("\n")}\n`);
  assert.match("error" in result ? result.error : "", /variables repeat more than 100000 values$/);
});

Deno.test("nesting has a limit", () => {
  const result = valueOrError("a: " + "[".repeat(100_000));
  assert.match("error" in result ? result.error : "", /nested deeper than 500 levels/);
});

Deno.test("maps print with sorted keys", () => {
  const map = new ConfigMap();
  for (const key of ["b", "a"]) map.set({ key, value: 1n, at: { line: 1, column: 0 }, file: "", used: false });
  assert.equal(shownValue(map), "map[a:1 b:1]");
});
