/**
 * A lint rule that reports long files and functions. `deno task check` prints them but does not fail. The comment `//
 * long: <reason>` silences it: for a file before the first statement, for a function before or inside it.
 */
import { isTest, repositoryPath } from "./places.ts";

export const longestFile = 400;
export const longestTestFile = 600;
export const longestFunction = 60;

const reason = /\/\/ long: \S/;

const plugin: Deno.lint.Plugin = {
  name: "sizes",
  rules: {
    lines: {
      create(context) {
        const path = repositoryPath(context.filename);
        const text = context.sourceCode.text;
        const limit = isTest(path) ? longestTestFile : longestFile;
        const check = (node: FunctionNode) => {
          const [from, to] = node.range;
          const lines = linesIn(text.slice(from, to));
          if (lines <= longestFunction || isTest(path) || reason.test(withLineBefore(text, from, to))) return;
          context.report({ node, message: `${path}: ${nameOf(node)} has ${lines} lines` });
        };
        return {
          Program(node) {
            const lines = linesIn(text.trimEnd());
            if (lines <= limit || reason.test(text.slice(0, node.body[0]?.range[0]))) return;
            context.report({ node, message: `${path} has ${lines} lines` });
          },
          FunctionDeclaration: check,
          FunctionExpression: check,
          ArrowFunctionExpression: check,
        };
      },
    },
  },
};
export default plugin;

/** Returns the linter's messages about long files and functions. Other checks report files that do not parse. */
export async function oversized(root: string): Promise<string[]> {
  const config = `${root}scripts/lint/sizes_lint.json`;
  const args = ["lint", "--json", "--config", config, "src", "scripts", "tests", "cli.ts", "mod.ts"];
  const { stdout } = await new Deno.Command(Deno.execPath(), { args, cwd: root, stderr: "null" }).output();
  const { diagnostics } = JSON.parse(new TextDecoder().decode(stdout)) as { diagnostics: { message: string }[] };
  return diagnostics.map(({ message }) => message).sort();
}

type FunctionNode = Deno.lint.FunctionDeclaration | Deno.lint.FunctionExpression | Deno.lint.ArrowFunctionExpression;

/** Returns a node's text, starting at the beginning of the previous line. */
function withLineBefore(text: string, from: number, to: number): string {
  const line = text.lastIndexOf("\n", from - 1);
  return text.slice(text.lastIndexOf("\n", line - 1) + 1, to);
}

function linesIn(text: string): number {
  return text.split("\n").length;
}

/** Returns the function's own name, or that of the variable or property that holds it. */
function nameOf(node: FunctionNode): string {
  if (node.type !== "ArrowFunctionExpression" && node.id) return node.id.name;
  const parent = node.parent;
  if (parent.type === "VariableDeclarator" && parent.id.type === "Identifier") return parent.id.name;
  if (parent.type === "MethodDefinition" || parent.type === "PropertyDefinition" || parent.type === "Property") {
    if (parent.key.type === "Identifier") return parent.key.name;
    if (parent.key.type === "PrivateIdentifier") return `#${parent.key.name}`;
  }
  return "a function without a name";
}
