import assert from "node:assert/strict";
import { STORES } from "../compose/mod.ts";
import { parseCommandLine } from "../config/with_files.ts";
import { configurationProblems } from "./check.ts";

/** Returns what `-check` reports for a file and further flags. */
async function check(text: string, ...flags: string[]): Promise<string> {
  const read = (path: string) => {
    if (path !== "x.conf") throw new Deno.errors.NotFound(path);
    return text;
  };
  const parsed = parseCommandLine(["-check", "-c", "x.conf", ...flags], { read, env: () => undefined, stores: STORES });
  if (parsed.kind === "exit") {
    assert.equal(parsed.code, 1);
    return parsed.stderr + parsed.stdout;
  }
  assert.ok(parsed.kind === "run" && parsed.isCheck === true);
  return (await configurationProblems(parsed, read)).join("\n");
}

Deno.test("-check accepts what a server starts with", async () => {
  assert.equal(await check("port: 4222\njetstream { store_dir: data }"), "");
  assert.equal(await check('streaming { store: file, dir: d, cluster { node_id: a, peers: ["b", "c"] } }'), "");
});

Deno.test("-check reports what stops a start, and what a start only warns of", async () => {
  const cluster = 'streaming { store: file, dir: d, cluster { node_id: a, peers: ["b"], secret: short } }';
  assert.match(await check("port: {"), /x\.conf|line 1/);
  assert.match(await check("port: 4222", "-prot", "1"), /^flag provided but not defined: -prot/);
  assert.match(await check("authorisation { user: a, password: b }"), /security setting is ignored/);
  assert.match(await check("streaming { stor: file }"), /unknown streaming option "stor"/);
  assert.match(await check("write_deadline: 5"), /write_deadline/);
  assert.match(await check("streaming { store: file }"), /root directory must be specified/);
  assert.match(await check('streaming { nkey_seed_file: "seed" }'), /seed/);
  assert.match(await check(cluster), /cluster secret is too short/);
});

Deno.test("-t still starts the server", () => {
  const parsed = parseCommandLine(["-t", "-c", "x.conf"], { read: () => "port: 4222", env: () => undefined });
  assert.ok(parsed.kind === "run" && parsed.isCheck === undefined);
});
