/** Finds the small changes that can be made to a source file. It is a lint plugin, because that gives it Deno's parser. */
import { createHash } from "node:crypto";
import type { TestCase } from "./harness.ts";

export interface Mutant {
  readonly file: string;
  readonly line: number;
  readonly range: readonly [number, number];
  readonly before: string;
  readonly after: string;
}

const COMPARISONS = new Map([["<", "<="], ["<=", "<"], [">", ">="], [">=", ">"], ["===", "!=="], ["!==", "==="]]);
/** Correct code behaves the same without these calls. */
const WITHOUT_EFFECT = /^(assert\w*|unreachable|super|[\w.#]*log\??\.(debug|trace))\(/;

/** Each diagnostic's message is a {@link Mutant} in JSON. */
const plugin: Deno.lint.Plugin = {
  name: "mutation",
  rules: {
    mutants: {
      create(context) {
        const { sourceCode, filename: file } = context;
        const textOf = (node: Deno.lint.Node) => sourceCode.text.slice(...node.range);
        const replace = (node: Deno.lint.Node, after: string) => {
          if ([node, ...sourceCode.getAncestors(node)].some((each) => WITHOUT_EFFECT.test(textOf(each)))) return;
          const line = sourceCode.text.slice(0, node.range[0]).split("\n").length;
          const mutant: Mutant = { file, line, range: node.range, before: textOf(node), after };
          context.report({ node, message: JSON.stringify(mutant) });
        };
        const negate = ({ test }: { test: Deno.lint.Expression }) => {
          const isEquality = test.type === "BinaryExpression" && test.operator.endsWith("==");
          if (!isEquality) replace(test, `!(${textOf(test)})`);
        };
        return {
          IfStatement: negate,
          ConditionalExpression: negate,
          ExpressionStatement: (node) => replace(node, ";"),
          BinaryExpression(node) {
            const operator = COMPARISONS.get(node.operator);
            if (operator !== undefined) replace(node, `(${textOf(node.left)}) ${operator} (${textOf(node.right)})`);
          },
        };
      },
    },
  },
};
export default plugin;

export function applied(source: string, { range, after }: Mutant): string {
  return source.slice(0, range[0]) + after + source.slice(range[1]);
}

/** Draws a uniform sample, which the seed and the sources determine. */
export function sampleOf(mutants: readonly Mutant[], count: number, seed: string): Mutant[] {
  const rankOf = (mutant: Mutant) =>
    createHash("sha256").update(`${seed} ${mutant.file} ${mutant.range} ${mutant.after}`).digest().readUInt32BE();
  return mutants.map((mutant) => ({ mutant, rank: rankOf(mutant) }))
    .sort((a, b) => a.rank - b.rank).slice(0, count).map(({ mutant }) => mutant);
}

/** Makes the code of each of the file's mutants report when it runs. */
export function instrumented(source: string, file: string, sample: readonly Mutant[]): string {
  const insertions = sample.flatMap(({ file: own, range: [start, end], after }, i) => {
    const call = `globalThis.reachMutant?.(${i})`;
    const [open, close] = after === ";" ? [`{${call};`, "}"] : [`(${call},`, ")"];
    return own === file ? [{ at: start, text: open, rank: end }, { at: end, text: close, rank: start }] : [];
  });
  // At the same offset, what is inserted last comes first.
  return insertions.sort((a, b) => b.at - a.at || a.rank - b.rank)
    .reduce((text, each) => text.slice(0, each.at) + each.text + text.slice(each.at), source);
}

/** Returns the file's own tests, and then the cheapest others, up to `budget` milliseconds. */
export function chosenTests(cases: readonly TestCase[], file: string, budget: number): TestCase[] {
  const rankOf = (each: TestCase) => each.file === file.replace(/\.ts$/, "_test.ts") ? 0 : 1;
  let spent = 0;
  return cases.toSorted((a, b) => rankOf(a) - rankOf(b) || a.cost - b.cost)
    .filter(({ cost }) => (spent += cost) - cost < budget);
}
