/** The runs that catch the planted bugs are in the long series. This test fails at once if an edit outdates a bug. */
import assert from "node:assert/strict";
import { MUTANTS } from "./raft_mutants.ts";
import { SERVER_MUTANTS } from "./servers/server_mutants.ts";

Deno.test("the source that a planted bug replaces occurs exactly once", () => {
  for (const [folder, mutants] of [["src/raft/core", MUTANTS], ["src", SERVER_MUTANTS]] as const) {
    for (const { file, find } of mutants.flatMap((mutant) => mutant.changes)) {
      const source = Deno.readTextFileSync(new URL(`../../${folder}/${file}`, import.meta.url));
      assert.equal(source.split(find).length - 1, 1, `${folder}/${file}: ${find}`);
    }
  }
});
