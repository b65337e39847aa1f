/** Operator mistakes: each must give a clear error and the right exit code, and write nothing. */
import assert from "node:assert/strict";
import { freePort } from "../support/ports.ts";
import { type Scenario, scenario } from "../support/scenario.ts";
import { isOwnServer } from "../support/processes/server_process.ts";

interface Outcome {
  readonly code: number | string;
  readonly errors: string;
  readonly output: string;
}

async function run(fixture: Scenario, ...args: string[]): Promise<Outcome> {
  const process = fixture.launch(args);
  const code = await process.exit();
  return { code, errors: process.lines.join("\n"), output: await process.output };
}

function nothingWritten(fixture: Scenario): void {
  assert.deepEqual([...Deno.readDirSync(fixture.folder)].map(({ name }) => name), []);
}

scenario("an unknown flag is named, with the help text, and exit code 0", async (fixture) => {
  const { code, errors, output } = await run(fixture, "-xxx", "-store", "file", "-dir", "data");
  assert.equal(errors, "flag provided but not defined: -xxx");
  assert.match(output, /Usage: nats-streaming-server \[options\]/);
  assert.equal(code, 0);
  nothingWritten(fixture);
});

scenario("a bad value is named with its flag", async (fixture) => {
  const { code, errors } = await run(fixture, "-p", "abc");
  assert.deepEqual([errors, code], ['invalid value "abc" for flag -p: parse error', 0]);
});

scenario("a positional argument is refused", async (fixture) => {
  const { code, errors } = await run(fixture, "foo");
  assert.deepEqual([errors, code], ['unrecognized command: "foo"', 1]);
});

scenario("an unknown store is refused before anything is written", async (fixture) => {
  const { code, errors } = await run(fixture, "-p", "-1", "-store", "xyz", "-dir", "data");
  assert.match(errors, /\[FTL\] STREAM: Failed to start: unsupported store type: XYZ$/m);
  assert.equal(code, 1);
  nothingWritten(fixture);
});

scenario("a file store without a directory is refused", async (fixture) => {
  const { code, errors } = await run(fixture, "-p", "-1", "-store", "file");
  assert.match(errors, /\[FTL\] STREAM: Failed to start: for FILE stores, root directory must be specified$/m);
  assert.equal(code, 1);
  nothingWritten(fixture);
});

scenario("a directory that cannot be made is named", async (fixture) => {
  Deno.writeTextFileSync(`${fixture.folder}/file`, "");
  const { code, errors } = await run(fixture, "-p", "-1", "-store", "file", "-dir", "file/data");
  assert.match(errors, /\[FTL\] STREAM: Failed to start: .*file\/data/m);
  assert.equal(code, 1);
});

scenario("clustering with the memory store is refused", async (fixture) => {
  const { code, errors, output } = await run(fixture, "-p", "-1", "-clustered");
  assert.match(errors + output, /clustering mode not supported with MEMORY store type/);
  assert.equal(code, 1);
  nothingWritten(fixture);
});

scenario("a port in use is named", async (fixture) => {
  const { url } = await fixture.server();
  const port = new URL(url).port;
  const { code, errors } = await run(fixture, "-a", "127.0.0.1", "-p", port);
  assert.match(
    errors,
    new RegExp(
      `\\[FTL\\] Error listening on port: 127\\.0\\.0\\.1:${port}, "listen tcp 127\\.0\\.0\\.1:${port}: bind: address already in use"`,
    ),
  );
  assert.equal(code, 1);
});

scenario("a store of another cluster is refused and left alone", async (fixture) => {
  const { server } = await fixture.server(["-store", "file", "-dir", "data", "-cid", "one"]);
  await server.terminate();
  const before = Deno.readFileSync(`${fixture.folder}/data/server.dat`);
  const { code, errors } = await run(fixture, "-p", "-1", "-store", "file", "-dir", "data", "-cid", "two");
  assert.match(errors, /Failed to start: cluster ID "two" does not match recovered value of "one"$/m);
  assert.equal(code, 1);
  assert.deepEqual(Deno.readFileSync(`${fixture.folder}/data/server.dat`), before);
});

scenario("a cluster id that cannot be a subject is refused", async (fixture) => {
  const { code, errors } = await run(fixture, "-p", "-1", "-cid", "not valid");
  assert.match(errors, /Failed to start: .*invalid subject/m);
  assert.equal(code, 1);
});

scenario("a directory in use by another server is refused", async (fixture) => {
  await fixture.server(["-store", "file", "-dir", "data"]);
  const { code, errors } = await run(fixture, "-a", "127.0.0.1", "-p", "-1", "-store", "file", "-dir", "data");
  assert.match(errors, /\[FTL\] STREAM: Failed to start: .*data.*(lock|in use)/m);
  assert.equal(code, 1);
}, { ignore: !isOwnServer });

scenario("a configuration file that is missing or broken is named with the place", async (fixture) => {
  const missing = await run(fixture, "-c", "none.conf");
  assert.match(missing.errors, /none\.conf/);
  assert.equal(missing.code, 1);
  Deno.writeTextFileSync(`${fixture.folder}/broken.conf`, "port: 4222\nstreaming {\n  store: [\n}\n");
  const broken = await run(fixture, "-c", "broken.conf");
  assert.match(broken.errors, /broken\.conf|line/i);
  assert.equal(broken.code, 1);
});

scenario("an unreachable NATS server is reported at start-up", async (fixture) => {
  const port = freePort();
  const { code, errors } = await run(fixture, "-ns", `nats://127.0.0.1:${port}`);
  assert.match(errors, /\[FTL\] STREAM: Failed to start: .*no servers available for connection/m);
  assert.equal(code, 1);
});
