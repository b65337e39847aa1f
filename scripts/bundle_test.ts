import assert from "node:assert/strict";
import { hashSync } from "bcryptjs";
import { commitLabel, makeBundles, THREADS } from "./bundle.ts";

Deno.test("bundle: the command, the library, their threads and drivers run without the sources", async () => {
  const folder = await Deno.makeTempDir();
  try {
    await makeBundles(folder);
    assert.equal(
      await run(folder, ["cli.js", "-help"]),
      await run(folder, [new URL("../cli.ts", import.meta.url).href, "-help"]),
    );

    const version = await run(folder, ["cli.js", "-v"]);
    assert.match(
      version,
      /^nats-streaming-server version .*, git commit: (?:[0-9a-f]{10}\+?|unknown), built: 20\d\d-\d\d-\d\dT[\d:]{8}Z\nnats-streaming-deno [\d.]+, git commit: \S+\n$/,
    );

    const library = `import * as made from "./mod.js"; console.log(Object.keys(made).sort().join());`;
    Deno.writeTextFileSync(`${folder}/library.js`, library);
    assert.equal(await run(folder, ["library.js"]), `${Object.keys(await import("../mod.ts")).sort().join()}\n`);

    const drivers = `
      const [postgres, mysql] = await Promise.all([import("./postgres_driver.js"), import("./mysql_driver.js")]);
      const { WebSocketServer } = await import("./web_socket_driver.js");
      console.log(typeof postgres.default.Pool, typeof mysql.createPool, typeof WebSocketServer);`;
    Deno.writeTextFileSync(`${folder}/drivers.js`, drivers);
    assert.equal(await run(folder, ["drivers.js"]), "function function function\n");

    const thread = `
      const thread = new Worker(new URL("./${THREADS[0]}", import.meta.url), { type: "module" });
      thread.onmessage = ({ data }) => { console.log(data.same); thread.terminate(); };
      thread.postMessage({ id: 1, password: "secret", hash: "${hashSync("secret", 4)}" });`;
    Deno.writeTextFileSync(`${folder}/thread.js`, thread);
    assert.equal(await run(folder, ["thread.js"]), "true\n");
    const parts = [...Deno.readDirSync(folder)].map(({ name }) => Deno.readTextFileSync(`${folder}/${name}`));
    assert.deepEqual([...new Set(parts.join("").match(/\w+_worker\.\w+/g))], THREADS);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("bundle: the commit is that of the archive or of the checkout", async () => {
  const [archived, checkedOut] = ["a".repeat(40), "c".repeat(40)];
  assert.equal(await commitLabel(archived, "", async () => true), "aaaaaaaaaa");
  assert.equal(await commitLabel("", checkedOut, async () => false), "cccccccccc");
  assert.equal(await commitLabel("", checkedOut, async () => true), "cccccccccc+");
  assert.equal(await commitLabel("", "", async () => true), "unknown");
});

async function run(folder: string, args: string[]): Promise<string> {
  const { stdout, stderr } = await new Deno.Command(Deno.execPath(), {
    args: ["run", "-A", "--quiet", ...args],
    cwd: folder,
    stdin: "null",
  }).output();
  assert.equal(new TextDecoder().decode(stderr), "");
  return new TextDecoder().decode(stdout);
}
