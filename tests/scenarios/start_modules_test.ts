/**
 * The modules that are loaded before options are parsed. Each of the runtime's Node modules adds a tenth or more to the
 * start-up time, so optional ones are loaded on demand.
 */
import assert from "node:assert/strict";

const root = decodeURIComponent(new URL("../..", import.meta.url).pathname);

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

Deno.test("a start with a memory store loads no optional part, and no Node module except the one for buffers", async () => {
  const parts = ["embedded_nats", "memory_store", "solo_journal"].map((name) => `src/compose/plugins/${name}.ts`);
  const modules = [...await neededBy("cli.ts", ...parts)];
  assert.ok(modules.some((specifier) => specifier.endsWith("/src/nats/embedded/mod.ts")), "the graph was read");
  assert.deepEqual(modules.filter((specifier) => !specifier.startsWith("file:")), ["node:buffer"]);
  const optional =
    /\/(store\/sql|embedded\/tracing|server\/(admin|jetstream)|raft)\/|\/(reports|monitor|page_login)\.ts$/;
  assert.deepEqual(modules.filter((specifier) => optional.test(specifier)), []);
  assert.deepEqual(modules.filter((specifier) => /\/mqtt\//.test(specifier)).map((each) => each.split("/src/")[1]), [
    "nats/embedded/mqtt/mod.ts",
  ]);
});
