/**
 * A new store type needs one file and one row. The command line, the help, configuration files and programs then know
 * it.
 */
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { scenario } from "../support/scenario.ts";
import { sourceCommand } from "../support/processes/server_process.ts";

const root = new URL("../../", import.meta.url);

const FILE = `/** Options → a store on tape, which is memory here. */
import { openMemoryStore } from "../../store/memory/mod.ts";
import type { StorePlugin } from "../registry.ts";
import { storeLimits } from "../wiring/store_limits.ts";

export const tapeStore: StorePlugin = {
  open: (options) => Object.assign(openMemoryStore({ limits: storeLimits(options) }), { name: "TAPE" }),
};
`;
const ROW =
  '  { name: "TAPE", forgets: true, load: async () => (await import("./plugins/tape_store.ts")).tapeStore },\n';
const TABLE = 'export const STORES: readonly (PartRow<"store"> & StoreType)[] = [\n';

/** Copies the sources, without their tests. */
function copySources(from: URL, to: string): void {
  Deno.mkdirSync(to, { recursive: true });
  for (const { name, isDirectory } of Deno.readDirSync(from)) {
    if (isDirectory) copySources(new URL(`${name}/`, from), `${to}/${name}`);
    else if (!name.endsWith("_test.ts")) Deno.copyFileSync(new URL(name, from), `${to}/${name}`);
  }
}

scenario("a new type of store is one file and one row", async (fixture) => {
  const copy = `${fixture.folder}/project`;
  copySources(new URL("src/", root), `${copy}/src`);
  for (const name of ["cli.ts", "mod.ts", "deno.json", "deno.lock"]) {
    Deno.copyFileSync(new URL(name, root), `${copy}/${name}`);
  }
  Deno.writeTextFileSync(`${copy}/src/compose/plugins/tape_store.ts`, FILE);
  const table = Deno.readTextFileSync(`${copy}/src/compose/plugin_list.ts`);
  assert.ok(table.includes(TABLE));
  Deno.writeTextFileSync(`${copy}/src/compose/plugin_list.ts`, table.replace(TABLE, TABLE + ROW));
  const command = sourceCommand().map((each) => each.replace(fileURLToPath(root), `${copy}/`));

  const { server, url } = await fixture.server(["-store", "tape"], { command });
  await server.line(/STREAM: Message store is TAPE$/);
  const client = await fixture.client(url, "me");
  await client.publish("foo", "stored");
  await server.kill();

  const run = async (...args: string[]) => {
    const process = fixture.launch(args, { command });
    const code = await process.exit();
    return `${code}: ${process.lines.join("\n")}${await process.output}`;
  };
  Deno.writeTextFileSync(`${fixture.folder}/tape.conf`, 'streaming { store: "tape" }\n');
  assert.match(await run("-c", "tape.conf", "-clustered"), /clustering mode not supported with TAPE store type/);
  assert.match(await run("--help-all"), /Store type: TAPE, MEMORY, FILE or SQL/);
  Deno.writeTextFileSync(
    `${fixture.folder}/program.ts`,
    `import { startServer } from "./project/mod.ts";
await using server = await startServer({ store: "tape", port: 0 });
console.log(server.url.startsWith("nats://"));
`,
  );
  const program = [...command.slice(0, -1), `${fixture.folder}/program.ts`];
  const process = fixture.launch([], { command: program });
  assert.equal(await process.exit(), 0, process.lines.join("\n"));
  assert.equal(await process.output, "true\n");
});
