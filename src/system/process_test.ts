import assert from "node:assert/strict";
import { programName, residentMemory, runtimeVersion } from "./process.ts";

/** This runs in its own process, because other tests open files in this one. */
Deno.test("openFiles() counts what is open", { ignore: Deno.build.os !== "linux" }, async () => {
  const module = JSON.stringify(new URL("./process.ts", import.meta.url).href);
  const program = `import { openFiles } from ${module};
    const before = openFiles();
    const file = Deno.openSync(Deno.execPath());
    console.log(openFiles().open - before.open, before.max >= before.open);
    file.close();`;
  const { stdout } = await new Deno.Command(Deno.execPath(), { args: ["eval", "--no-check", program] }).output();
  assert.equal(new TextDecoder().decode(stdout), "1 true\n");
});

Deno.test("the process knows its runtime, program and memory", () => {
  assert.match(runtimeVersion, /^deno\d+\.\d+\.\d+/);
  assert.equal(programName(), "nats-streaming-server");
  assert.ok(residentMemory() > 1_000_000);
});
