import assert from "node:assert/strict";
import plugin from "./check_paths.ts";

const countIn = (source: string) => Deno.lint.runPlugin(plugin, "tests/a.ts", source).length;

Deno.test("paths: the pathname of a file URL is reported", () => {
  for (
    const source of [
      'f(decodeURIComponent(new URL("..", import.meta.url).pathname));',
      'const root = new URL("..", import.meta.url); f(new URL("a", root).pathname);',
      "const ROOT = new URL(import.meta.url); function f(root = ROOT) { return root.pathname; }",
      'const { pathname } = new URL(import.meta.resolve("./a"));',
      "f(pathToFileURL(path).pathname);",
    ]
  ) assert.equal(countIn(source), 1, source);
});

Deno.test("paths: other URLs and fileURLToPath pass", () => {
  assert.equal(countIn('f(new URL(request.url).pathname, fileURLToPath(new URL("..", import.meta.url)));'), 0);
});
