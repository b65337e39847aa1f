/** Tests with real servers on a real database. Each has its own database, and no server may print the password. */
import assert from "node:assert/strict";
import {
  createDatabase,
  type DatabaseKind,
  type DatabaseServer,
  hasDatabase,
  startDatabase,
} from "../processes/database_servers.ts";
import { type Scenario, scenario } from "../scenario.ts";

/** Must appear in the data source name and nowhere else. */
const PASSWORD = "p@ss:w/rd";

/** `args`: the options for a server on an empty database, with the source last. */
export type SqlPlay = (fixture: Scenario, args: readonly string[], at: DatabaseServer) => Promise<void>;

/** Declares tests that share a database server of this kind, which starts with the first one. */
export function sqlScenarios(kind: DatabaseKind): (name: string, run: SqlPlay, ignore?: boolean) => void {
  let started: Promise<DatabaseServer> | undefined;
  Deno.test.afterAll(async () => await (await started)?.close());
  let databases = 0;
  return (name, run, ignore = false) =>
    scenario(`${kind}: ${name}`, async (fixture) => {
      const at = await (started ??= startDatabase(kind));
      const source = await createDatabase(at, `store${++databases}`);
      await run(fixture, ["-store", "sql", "-sql_driver", kind, "-sql_source", source], at);
      for (const { lines } of fixture.servers) assert.ok(!lines.join("\n").includes(PASSWORD));
    }, { ignore: ignore || !hasDatabase(kind) });
}
