import assert from "node:assert/strict";
import { sourceCommit } from "./source_commit.ts";

const COMMIT = "0123456789abcdef0123456789abcdef01234567";

/** Returns the commit that is found at `place` in a folder with these files. */
function found(files: Readonly<Record<string, string>>, place = ""): string {
  const folder = Deno.makeTempDirSync({ prefix: "source commit-" });
  try {
    for (const [path, text] of Object.entries(files)) {
      Deno.mkdirSync(`${folder}/${path}`.replace(/\/[^/]*$/, ""), { recursive: true });
      Deno.writeTextFileSync(`${folder}/${path}`, text);
    }
    return sourceCommit(new URL(`${folder}/${place}`, "file:"));
  } finally {
    Deno.removeSync(folder, { recursive: true });
  }
}

Deno.test("the commit is the one checked out: on a branch, detached, or in a linked work tree", () => {
  const branch = { ".git/HEAD": "ref: refs/heads/main\n" };
  assert.equal(found({ ...branch, ".git/refs/heads/main": `${COMMIT}\n` }), COMMIT);
  assert.equal(found({ ...branch, ".git/packed-refs": `# pack-refs\n${COMMIT} refs/heads/main\n` }), COMMIT);
  assert.equal(found({ ".git/HEAD": `${COMMIT}\n` }), COMMIT);
  const shared = { "first/.git/refs/heads/side": COMMIT, "second/.git": "gitdir: ../first/.git/worktrees/second\n" };
  const own = { "HEAD": "ref: refs/heads/side\n", "commondir": "../..\n" };
  const worktree = Object.fromEntries(
    Object.entries(own).map(([name, text]) => [`first/.git/worktrees/second/${name}`, text]),
  );
  assert.equal(found({ ...shared, ...worktree }, "second/"), COMMIT);
});

Deno.test("a package in a project is of the commit that npm fetched", () => {
  const lock = (resolved: string) => ({
    "node_modules/.package-lock.json": JSON.stringify(
      { packages: { "node_modules/server": { version: "1.0.0", resolved }, "node_modules/x": { resolved: "git#1" } } },
      undefined,
      2,
    ),
  });
  assert.equal(found(lock(`git+https://example.com/server.git#${COMMIT}`), "node_modules/server/"), COMMIT);
  assert.equal(found(lock("file:server.tgz"), "node_modules/server/"), "");
});

Deno.test("without a record the commit is empty", () => {
  assert.equal(found({}), "");
  assert.equal(found({ ".git/HEAD": "ref: refs/heads/new\n" }), "");
  assert.equal(sourceCommit(new URL("https://example.com/server/")), "");
});
