/**
 * Runs the official JavaScript client's own JetStream, KV and object store tests in place. `NATS_JS_TESTS` names a
 * folder that `scripts/prepare_nats_js_tests.sh` has made. Without that variable nothing runs.
 */
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";

const folder = Deno.env.get("NATS_JS_TESTS");
const sources = fileURLToPath(new URL("../..", import.meta.url));

/** Tests that fail, and why. */
const EXCEPTIONS: ReadonlyMap<string, string> = new Map([
  ["jsm - stream compression", "a stream on one literal subject is shared with STAN clients, and is not compressed"],
  [
    "jsm - stream update properties",
    "a standalone server refuses an update to three replicas, which it cannot keep; nats-server accepts it without effect",
  ],
]);

interface Results {
  readonly passed: readonly string[];
  /** Names and errors. */
  readonly failed: ReadonlyMap<string, string>;
}

function resultsIn(output: string): Results {
  const errors = output.split("\n ERRORS \n")[1]?.split("\n FAILURES \n")[0] ?? "";
  const parts = errors.split(/\n(?=\S.* => \.\/)/).map((part) => part.trim()).filter((part) => part.includes(" => ./"));
  return {
    passed: [...output.matchAll(/^(\S.*) \.\.\. ok \(/gm)].map(([, name]) => name!),
    failed: new Map(parts.map((part) => [part.slice(0, part.indexOf(" => ")), part.slice(0, 500)])),
  };
}

const tests = folder === undefined ? [] : ["jetstream", "kv", "obj"].flatMap((part) => {
  const names = [...Deno.readDirSync(`${folder}/nats.js/${part}/tests`)].map(({ name }) => name);
  return names.filter((name) => name.endsWith("_test.ts")).sort().map((name) => `${part}/tests/${name}`);
});

for (const file of tests) {
  Deno.test(`the official client's ${file}`, async () => {
    const { stdout } = await new Deno.Command(Deno.execPath(), {
      args: ["test", "-A", "--no-check", "--import-map=import_map.json", `nats.js/${file}`],
      cwd: folder!,
      env: { PATH: `${folder}/bin:${Deno.env.get("PATH")}`, SOURCES: sources, NO_COLOR: "1" },
    }).output();
    const output = new TextDecoder().decode(stdout);
    assert.match(output, /\d+ passed/);
    const { passed, failed } = resultsIn(output);
    assert.deepEqual([...failed].filter(([name]) => !EXCEPTIONS.has(name)).map(([, error]) => error), []);
    assert.deepEqual(passed.filter((name) => EXCEPTIONS.has(name)), [], "these pass: take them off the list");
  });
}
