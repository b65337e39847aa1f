/** Checks the launchd job against the options and the runtime's variables. */
import assert from "node:assert/strict";
import { parseCommandLine } from "../src/config/with_files.ts";
import { RUNTIME_ENVIRONMENT } from "./engine_flags.ts";

const read = (path: string) => Deno.readTextFileSync(new URL(`deploy/${path}`, import.meta.url));

Deno.test("launchd starts a server with a file store and the runtime's variables", () => {
  const job = read("launchd/nats-streaming.plist");
  const [list = ""] = /<array>.*<\/array>/s.exec(job) ?? [];
  const [, ...args] = [...list.matchAll(/<string>(.*)<\/string>/g)].map(([, word = ""]) => word);
  const parsed = parseCommandLine(args, { read: () => read("server.conf"), env: () => undefined });
  assert.ok(parsed.kind === "run");
  assert.deepEqual([parsed.options.streaming.store, parsed.warnings], ["FILE", []]);
  for (const [name, value] of Object.entries(RUNTIME_ENVIRONMENT)) {
    assert.ok(job.includes(`<key>${name}</key><string>${value}</string>`), name);
  }
});
