/** Runs the manual's examples as a reader would, and checks its quoted log lines and links. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { parseCommandLine } from "../../src/config/with_files.ts";
import { FINDING_CODES } from "../../src/protocol/monitoring/diagnosis.ts";
import { scenario } from "../support/scenario.ts";
import { isOwnServer } from "../support/processes/server_process.ts";
import { anchorOf, blocksOf, commandsOf, pagePaths, readPage } from "./docs/page.ts";
import { ProgramMissing, Reader, UP } from "./docs/reader.ts";
import { patternOf, sourceLiterals } from "./docs/source_texts.ts";
import { follow, skippedCommands, walkthroughs } from "./docs/walkthroughs.ts";
import { reportSkip } from "../support/skips.ts";

/** A start, `-check` or an admin command reports it. */
const MISSING_FEATURE =
  /(?:listen for (?:routes|websocket connections): (?:.*: )?|-check ended with 1:\n|nats: (?=trusting))(.* needs Deno 2\.9 or later)/;

/** Returns the feature that a binary's older runtime lacks, or `undefined` if the error has another cause. */
function missingFeature(error: unknown): string | undefined {
  return MISSING_FEATURE.exec(String(error))?.[1];
}

for (const walkthrough of walkthroughs) {
  const name = `${walkthrough.page}: ${walkthrough.sections.join(", ")}`;
  const skipped = (error: unknown) => {
    const feature = missingFeature(error);
    if (feature !== undefined) return console.warn(`SKIPPED: the rest of "${name}", as ${feature}`);
    if (!(error instanceof ProgramMissing)) throw error;
    reportSkip(`the rest of "${name}" needs ${error.message}`);
  };
  scenario(name, (fixture) => follow(fixture, walkthrough).catch(skipped), { ignore: !isOwnServer });
}

Deno.test("every command of the documentation is run, or skipped with a reason", () => {
  const blocks = pagePaths().flatMap((page) => blocksOf(page).map((block) => ({ page, ...block })));
  const commands = blocks.filter(({ language }) => language === "sh").flatMap(({ text, ...block }) =>
    commandsOf(text).map((command) => ({ ...block, command }))
  );
  const isRun = ({ page, section }: { page: string; section: string }) =>
    walkthroughs.some((walkthrough) => walkthrough.page === page && walkthrough.sections.includes(section));
  const isSkipped = (command: string) => Object.keys(skippedCommands).some((prefix) => command.startsWith(prefix));
  const forgotten = commands.filter((one) => !isRun(one) && !isSkipped(one.command));
  assert.deepEqual(forgotten.map(({ place, command }) => `${place}: ${command}`), []);
  for (const prefix of Object.keys(skippedCommands)) {
    assert.ok(commands.some(({ command }) => command.startsWith(prefix)), `no page has the command ${prefix}`);
  }
  for (const { page, sections } of walkthroughs) {
    for (const section of sections) {
      assert.ok(
        blocks.some((block) => block.page === page && block.section === section),
        `${page} has no "${section}"`,
      );
    }
  }
});

/** Configuration blocks that no command uses. */
const unused = pagePaths().flatMap((page) => blocksOf(page)).filter(({ language, file }) =>
  language === "" && file === undefined
);

Deno.test("configuration blocks that no command uses parse without warnings", () => {
  for (const block of unused) {
    const env = (name: string) => block.text.includes(`$${name}`) ? "0123456789abcdef" : undefined;
    const io = { read: () => block.text, env };
    const result = parseCommandLine(["-c", "file", "-t"], io);
    if (result.kind === "run") assert.deepEqual(result.warnings, [], block.place);
    else assert.fail(`${block.place}: ${result.kind === "exit" ? result.stderr + result.stdout : result.kind}`);
  }
});

for (const { text, place, section } of unused) {
  // This needs a database; tests/interop/sql/sql_server_test.ts covers it.
  if (text.includes("store: sql")) continue;
  scenario(`a server starts with the configuration in "${section}", ${place}`, async (fixture) => {
    const reader = new Reader(fixture);
    reader.save("server.conf", text);
    await fixture.launch(["-a", "127.0.0.1", "-p", String(reader.port(4222)), "-c", "server.conf"]).line(UP).catch(
      (error) => {
        if (missingFeature(error) === undefined) throw error;
        console.warn(`SKIPPED: ${place}, as ${missingFeature(error)}`);
      },
    );
  }, { ignore: !isOwnServer });
}

Deno.test("every quoted log line exists in the sources", () => {
  const explained = [...readPage("docs/troubleshooting.md").matchAll(/^- `([^`]+)`/gm)].map(([, line]) => line!);
  const printed = pagePaths().flatMap((page) =>
    blocksOf(page).filter(({ language }) => language === "text").flatMap(({ section, text }) => {
      const walkthrough = walkthroughs.find((one) => one.page === page && one.sections.includes(section));
      const isSeen = (line: string) =>
        walkthrough !== undefined && !walkthrough.unseen?.some((part) => line.includes(part));
      return text.split("\n").filter((line) => !isSeen(line));
    })
  );
  assert.ok(explained.length > 20 && printed.length > 3);
  const literals = sourceLiterals();
  const texts = literals.map(patternOf);
  // A quotation that ends in `…` may stop in the middle of a literal's last part.
  const isAbridged = (line: string) =>
    line.endsWith(" …") && literals.some((parts) => parts.at(-1)!.includes(line.slice(-40, -2)));
  // Some lines are concatenated from two literals.
  const isKnown = (line: string) =>
    texts.some((text) => (text.exec(line)?.[0].length ?? 0) > line.length / 2) || isAbridged(line);
  const lines = [...explained, ...printed].map((line) => line.replace(/^\[[A-Z]{3}\] (?:STREAM:)? */, ""));
  assert.deepEqual(lines.filter((line) => !isKnown(line)), []);
  assert.ok(!isKnown("the moon is in the way of 3 satellites"));
});

Deno.test("every link between the pages has a target", () => {
  const broken: string[] = [];
  const headings = (page: string) =>
    [...readPage(page).matchAll(/^#+ (.*)$/gm)].map(([, heading]) => anchorOf(heading!));
  for (const page of [...pagePaths(), "tests/interop/go_server_differences.md", "tests/differential/README.md"]) {
    const text = readPage(page).replaceAll(/^ *```[^]*?^ *```$|`[^`\n]*`/gm, "");
    for (const [link, path = "", anchor] of text.matchAll(/\]\((?!https?:)([^)#]*)(?:#([^)]*))?\)/g)) {
      const target = path === "" ? page : new URL(path, `file:///${page}`).pathname.slice(1);
      const isFile = existsSync(new URL(`../../${target}`, import.meta.url));
      if (!isFile || (anchor !== undefined && !headings(target).includes(anchor))) broken.push(`${page}: ${link}`);
    }
  }
  assert.deepEqual(broken, []);
});

Deno.test("the README lists every page, and the manual every finding", () => {
  for (const page of pagePaths().slice(1)) assert.ok(readPage("README.md").includes(`](${page})`), page);
  for (const code of FINDING_CODES) assert.ok(readPage("docs/troubleshooting.md").includes(`\`${code}\``), code);
});

Deno.test("every task that the pages name exists", () => {
  const { tasks } = JSON.parse(readPage("deno.json"));
  for (const page of pagePaths()) {
    for (const [, name] of readPage(page).matchAll(/\btask ([\w:]+)/g)) {
      assert.ok(name! in tasks, `${page}: deno task ${name}`);
    }
  }
});

Deno.test("no line of prose is longer than 260 characters", () => {
  for (const page of pagePaths().filter((path) => path !== "docs/configuration.md")) {
    const prose = readPage(page).replaceAll(/^ *```[^]*?^ *```$/gm, "");
    const long = prose.split("\n").filter((line) => line.length > 260 && !line.startsWith("|"));
    assert.deepEqual(long.map((line) => line.slice(0, 80)), [], page);
  }
});
