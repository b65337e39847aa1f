/**
 * The modules that an idle STAN server has loaded. Its memory grows with them, and each of the runtime's Node modules adds
 * a tenth or more to the start-up time, so optional ones are loaded on demand.
 */
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("../..", import.meta.url));

/** Folders and files of `src/` that a standalone STAN server without a configuration file does not need. */
const OPTIONAL = [
  ...["config/language/parser.ts", "config/nats/", "config/streaming_binder.ts", "config/reload.ts"],
  ...["raft/", "disk_stall/", "server/failover/failover.ts", "server/failover/decision_tracker.ts"],
  ...["server/jetstream/", "protocol/jetstream/mod.ts", "compose/import_host.ts", "interop/"],
  ...["server/admin/", "streaming/inspection.ts", "commands/operator/"],
  ...["server/monitoring/reports.ts", "process/monitor.ts", "process/page_login.ts", "system/network/http.ts"],
  ...["system/log/syslog.ts", "store/file/", "store/sql/", "store/encryption/", "nats/client/"],
  ...["nats/embedded/tracing/", "nats/embedded/routes/routes.ts", "nats/embedded/leaves/leaves.ts"],
];

interface Dependency {
  readonly isDynamic?: boolean;
  readonly code?: { readonly specifier?: string };
}

interface Module {
  readonly specifier: string;
  readonly dependencies?: readonly Dependency[];
}

/** Returns the transitive static imports of `paths`. Dynamic imports are excluded. */
async function neededBy(...paths: string[]): Promise<Set<string>> {
  const modules = new Map<string, Module>();
  const found = new Set<string>();
  for (const path of paths) {
    const command = new Deno.Command(Deno.execPath(), { args: ["info", "--json", path], cwd: root, stdin: "null" });
    const graph = JSON.parse(new TextDecoder().decode((await command.output()).stdout));
    for (const module of graph.modules as Module[]) modules.set(module.specifier, module);
    const waiting: string[] = [...graph.roots];
    for (let specifier = waiting.pop(); specifier !== undefined; specifier = waiting.pop()) {
      if (found.has(specifier)) continue;
      found.add(specifier);
      for (const { isDynamic, code } of modules.get(specifier)?.dependencies ?? []) {
        if (isDynamic !== true && code?.specifier !== undefined) waiting.push(code.specifier);
      }
    }
  }
  return found;
}

Deno.test("an MQTT broker without bridges does not load them", async () => {
  const modules = [...await neededBy("src/server/mqtt/mod.ts")];
  assert.deepEqual(modules.filter((specifier) => specifier.includes("/mqtt/bridges/")), []);
});

Deno.test("a start with a memory store loads no optional part, and no Node module except the one for buffers", async () => {
  const parts = ["flag_config", "embedded_nats", "memory_store", "solo_journal"].map((name) =>
    `src/compose/plugins/${name}.ts`
  );
  const modules = [...await neededBy("cli.ts", ...parts)];
  assert.ok(modules.some((specifier) => specifier.endsWith("/src/nats/embedded/mod.ts")), "the graph was read");
  assert.deepEqual(modules.filter((specifier) => !specifier.startsWith("file:")), ["node:buffer"]);
  const loaded = modules.map((specifier) => specifier.slice(specifier.lastIndexOf("/src/") + "/src/".length));
  for (const part of OPTIONAL) {
    assert.ok(Deno.statSync(`${root}src/${part}`), "the part still has this name");
    assert.deepEqual(loaded.filter((path) => path.startsWith(part)), []);
  }
  assert.deepEqual(loaded.filter((path) => path.includes("/mqtt/")), ["nats/embedded/mqtt/mod.ts"]);
});
