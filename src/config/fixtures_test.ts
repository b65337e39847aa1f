/**
 * Every configuration fixture gives the options, or the error and exit code, that the Go server gave. The few
 * places where this server does better are named with their reason.
 */
import assert from "node:assert/strict";
import { STORES } from "../compose/plugin_list.ts";
import { fixtureView } from "../../tests/support/config_view.ts";
import { checkFiles } from "./file_checks.ts";
import { checkStart } from "./start_checks.ts";
import { parseCommandLine, parseOptionsWithFiles } from "./with_files.ts";
import { defaultOptions } from "./defaults.ts";
import { parseFlags } from "./flags.ts";
import type { CommandLineIo } from "./command_line.ts";

const folder = new URL("../../tests/golden/config/", import.meta.url);

interface Run {
  readonly args: readonly string[];
  readonly env?: Record<string, string>;
  readonly outcome: "config_error" | "usage_error" | "crash" | "start_error" | "started" | "running";
  readonly parsed?: Record<string, unknown>;
  readonly exit_code?: number;
  readonly stdout?: string;
  readonly stderr?: string;
  readonly log?: readonly string[];
}

/** Errors that are clearer than the Go server's; the exit code is 1 for all. */
const clearerErrors = new Map<string, string>([
  // The Go server stores the enclosing map under such a key.
  [
    "bad-empty-value-in-map",
    "Parse error on line 3: 'Expected a value for the key \"id\", but got '}' instead.'\n",
  ],
  [
    "bad-size-suffix",
    "Parse error on line 3: 'Unknown size suffix in 10kbb; use k, m, g, t, p or e (powers of 1000), or kb, mb and so on " +
    "(powers of 1024)'\n",
  ],
  ["bad-missing-value", 'config is invalid (bad-missing-value.conf:3:1): "host" on line 2 has no value\n'],
  // The Go server crashes.
  ["bad-peers-int", 'parameter "peers" value is expected to be string, got int64\n'],
]);

/** Starts that the Go server refuses for reasons outside of the options, or that need not fail here. */
const laterErrors = new Map<string, string>([
  ["sql-options", "the database is dialled"],
  ["bad-users-without-streaming-user", "the streaming part needs no login within the process"],
  ["bcrypt-user", "the streaming part needs no login within the process"],
  ["nats-cluster-implies-clustering", "a NATS cluster block does not switch clustering on"],
]);

function ioOf(run: Run): CommandLineIo {
  return {
    read: (path) => Deno.readTextFileSync(new URL(path, folder)),
    env: (name) => run.env?.[name],
    stores: STORES,
  };
}

const names = [...Deno.readDirSync(folder)].map((entry) => entry.name).filter((name) => name.endsWith(".expected.json"))
  .sort();
const defaults = JSON.parse(Deno.readTextFileSync(new URL("_defaults.json", folder)));

Deno.test("all 89 fixtures are here", () => {
  assert.equal(names.length, 89);
});

Deno.test("without flags and files the options are the recorded defaults", () => {
  assert.deepEqual(fixtureView(defaultOptions()), defaults);
});

for (const file of names) {
  const name = file.replace(".expected.json", "");
  const { runs } = JSON.parse(Deno.readTextFileSync(new URL(file, folder))) as { runs: readonly Run[] };
  for (const run of runs) {
    const environment = Object.keys(run.env ?? {}).map((variable) => `${variable}=… `).join("");
    Deno.test(`fixture ${name}: ${environment}${run.args.join(" ")}`, () => checkRun(name, run));
  }
}

function checkRun(name: string, run: Run): void {
  if (run.parsed !== undefined) checkOptions(name, run, run.parsed);
  const result = parseCommandLine(run.args, ioOf(run));
  if (run.outcome === "config_error" || run.outcome === "crash") {
    const stderr = clearerErrors.get(name) ?? run.stderr;
    const withoutHints = result.kind === "exit" &&
      { ...result, stderr: result.stderr.replaceAll(/.*: hint: .*\n/g, "") };
    assert.deepEqual(withoutHints, { kind: "exit", code: 1, stdout: "", stderr });
    return;
  }
  if (run.outcome === "start_error" && run.stdout !== "") {
    assert.deepEqual(result, { kind: "exit", code: 1, stdout: run.stdout, stderr: "" });
    return;
  }
  assert.equal(result.kind, "run");
  if (result.kind !== "run") return;
  const line = (checkStart(result.options, STORES) ?? checkFiles(result.options, ioOf(run).read))?.line;
  const fatal = run.outcome === "start_error" && !laterErrors.has(name) ? run.log?.at(-1) : undefined;
  assert.equal(line === undefined ? undefined : `[FTL] ${line}`, fatal);
}

function checkOptions(name: string, run: Run, parsed: Record<string, unknown>): void {
  const flags = parseFlags(run.args);
  assert.ok("given" in flags);
  const outcome = { options: defaultOptions(), warnings: [], stderr: "" };
  parseOptionsWithFiles(flags, ioOf(run), outcome);
  const expected = overlaid(defaults, parsed) as { streaming: { cluster: { clustered: boolean } } };
  if (name === "nats-cluster-implies-clustering") expected.streaming.cluster.clustered = false;
  assert.deepEqual(fixtureView(outcome.options), expected);
}

/** Maps are merged, except those of channel names; everything else is replaced. */
function overlaid(base: unknown, over: unknown): unknown {
  if (!isMap(base) || !isMap(over)) return over;
  const result: Record<string, unknown> = { ...base };
  for (const [key, value] of Object.entries(over)) result[key] = overlaid(base[key], value);
  return result;
}

function isMap(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
