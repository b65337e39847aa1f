/** A server in the test's own process, configured by the text of a file, with real sockets and a real disk. */
import assert from "node:assert/strict";
import { serve } from "../../src/compose/mod.ts";
import type { Options } from "../../src/config/mod.ts";
import { parseCommandLine } from "../../src/config/with_files.ts";
import { systemWith } from "../../src/process/mod.ts";
import { systemFiles } from "../../src/system/mod.ts";
import { RecordingLog } from "./recording_log.ts";
import type { Scenario } from "./scenario.ts";

/** Starts a JetStream server on a free port, with the directory `store` of the scenario. It stops with the scenario. */
export async function serverInProcess(
  fixture: Scenario,
  text: string,
  store = "data",
  change: (options: Options) => unknown = () => {},
) {
  const optionsOf = (text: string, flags = ["-js", "-sd", `${fixture.folder}/${store}`]): Options => {
    const args = [...flags, "-a", "127.0.0.1", "-p", "-1", "-c", "x.conf"];
    const read = (path: string) => path === "x.conf" ? text : Deno.readTextFileSync(path);
    const parsed = parseCommandLine(args, { read, env: () => undefined });
    assert.ok(parsed.kind === "run", parsed.kind === "exit" ? parsed.stderr : "");
    change(parsed.options);
    return parsed.options;
  };
  const log = new RecordingLog();
  const system = { ...systemWith(systemFiles()), log };
  fixture.finally(() => system.passwords.close());
  const server = await serve(optionsOf(text), {
    system,
    runtime: "",
    openFiles: () => ({ open: 0, max: 0 }),
    monitor: () => Promise.resolve(undefined),
    onFatal() {},
  });
  fixture.finally(() => server.stop());
  return {
    server,
    log,
    reload: (text: string) => server.reload(optionsOf(text)),
    reloadWithoutJetStream: (text: string) => server.reload(optionsOf(text, [])),
    /** Returns the start-up problems of the status page, as JSON. */
    async problems(): Promise<string> {
      const page = await server.page("/streaming/statusz", new URLSearchParams());
      return JSON.stringify(JSON.parse(page!.body).startup_problems);
    },
  };
}
