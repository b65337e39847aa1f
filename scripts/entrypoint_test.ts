import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { commandNames } from "../src/commands/mod.ts";

const entrypoint = fileURLToPath(new URL("deploy/container/entrypoint.sh", import.meta.url));

Deno.test("the container passes every command to the server, and runs other programs", {
  ignore: Deno.build.os !== "linux",
}, () => {
  const folder = Deno.makeTempDirSync();
  try {
    Deno.writeTextFileSync(`${folder}/nats-streaming-server`, '#!/bin/sh\necho "server $*"\n', { mode: 0o755 });
    // Root's entry point changes the user.
    Deno.chmodSync(folder, 0o755);
    const run = (...args: string[]) => {
      const options = { args: [entrypoint, ...args], env: { PATH: `${folder}:/usr/bin:/bin` } };
      return new TextDecoder().decode(new Deno.Command("/bin/sh", options).outputSync().stdout).trim();
    };
    for (const word of [...commandNames, "-js"]) assert.equal(run(word, "a b"), `server ${word} a b`);
    assert.deepEqual([run(), run("nats-streaming-server", "-v")], ["server", "server -v"]);
    assert.deepEqual([run("sh", "-c", "echo a"), run("/bin/sh", "-c", "echo b"), run("echo", "c")], ["a", "b", "c"]);
  } finally {
    Deno.removeSync(folder, { recursive: true });
  }
});
