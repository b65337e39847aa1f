/**
 * Runs one program with each official client, from its registry. The program fills a stream, a bucket and an object
 * store, prints the first message, and waits for a line. After a restart of the server it reads the rest.
 *
 * With RECORD=1 the requests are saved for tests/scenarios/jetstream_api/recorded_clients_test.ts.
 */
import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { tmpdir } from "node:os";
import { recordingOf, requestsIn } from "../support/jetstream/client_recordings.ts";
import { eventually } from "../support/deadline.ts";
import { freePort } from "../support/ports.ts";
import { findProgram } from "../support/processes/programs.ts";
import { scenario } from "../support/scenario.ts";
import { Tap } from "../support/processes/tap.ts";

/** The commands that build and run each program in a copy of its folder. */
const CLIENTS = [
  { name: "go", build: "go build -mod=mod -o client", run: "./client" },
  { name: "rust", build: "cargo build --quiet", run: "cargo run --quiet" },
  { name: "java", build: "mvn -q -B dependency:copy-dependencies", run: "java -cp target/dependency/* Main.java" },
  { name: "python", build: "python3 -m pip install -q -r requirements.txt --target .", run: "python3 main.py" },
  { name: "javascript", build: "npm install --silent", run: "node main.js" },
];

/** Later runs reuse the compiled dependencies. */
const env = { CARGO_TARGET_DIR: `${tmpdir()}/nats-streaming-rust-client` };

function start(line: string, options: Deno.CommandOptions): Deno.ChildProcess {
  const [program = "", ...args] = line.split(" ");
  return new Deno.Command(program.replace(/^\./, String(options.cwd)), { args, env, ...options }).spawn();
}

for (const { name, build, run } of CLIENTS) {
  scenario(`the ${name} client uses a stream, a consumer, a bucket and an object across a restart`, async (test) => {
    const cwd = `${test.folder}/program`;
    cpSync(new URL(`official_clients/${name}`, import.meta.url), cwd, { recursive: true });
    assert.ok((await start(build, { cwd }).status).success, build);
    const port = freePort();
    const startServer = () => test.launch(["-js", "-sd", "data", "-a", "127.0.0.1", "-p", String(port)]).ready();
    const server = await startServer();
    const tap = new Tap(port);
    test.finally(() => tap.close());
    const abort = new AbortController();
    test.finally(() => abort.abort());
    const program = start(`${run} nats://127.0.0.1:${tap.port}`, {
      cwd,
      stdin: "piped",
      stdout: "piped",
      signal: abort.signal,
    });
    let output = "";
    const ended = program.stdout.pipeThrough(new TextDecoderStream())
      .pipeTo(new WritableStream({ write: (text) => void (output += text) }));
    await eventually(() => output.includes("\n") || undefined, "the first message");
    const beforeRestart = requestsIn(tap.said, tap.told);

    await server.terminate();
    tap.clear();
    await startServer();
    await eventually(() => tap.told.includes("PONG") || undefined, "the client's reconnect");
    await new Blob(["\n"]).stream().pipeTo(program.stdin);
    await ended;
    assert.deepEqual([output, (await program.status).code], ["first\nsecond\nblue\ntext\n", 0]);
    if (Deno.env.get("RECORD") === undefined) return;
    const recording = { beforeRestart, afterRestart: requestsIn(tap.said, tap.told) };
    Deno.writeTextFileSync(recordingOf(name), `${JSON.stringify(recording, null, 1)}\n`);
  }, { ignore: findProgram(build.split(" ")[0] ?? "") === undefined });
}
