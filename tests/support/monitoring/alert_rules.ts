/** Evaluates the shipped alert rules with `promtool`. */
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { findProgram } from "../processes/programs.ts";

export const rules = new URL("../../../scripts/deploy/prometheus/alerts.yml", import.meta.url);

/** Runs `promtool`, if it is installed, on a file with this content. */
export async function promtool(command: readonly string[], content: unknown): Promise<void> {
  const program = findProgram("promtool", { remedy: "Debian has it in its package prometheus" });
  if (program === undefined) return;
  const file = Deno.makeTempFileSync({ suffix: ".yml" });
  try {
    Deno.writeTextFileSync(file, JSON.stringify(content));
    const { success, stdout, stderr } = await new Deno.Command(program, { args: [...command, file] }).output();
    assert.ok(success, new TextDecoder().decode(stdout) + new TextDecoder().decode(stderr));
  } finally {
    Deno.removeSync(file);
  }
}

/** Builds the input series of a rule test: a constant value, or one per minute. */
export function series(lines: readonly string[]) {
  return {
    interval: "1m",
    input_series: lines.map((line) => {
      const [, metric, values] = /^(\w+(?:{.*})?) (.*)$/.exec(line)!;
      return { series: metric, values: values!.includes("x") ? values : `${values}x60` };
    }),
  };
}

export function alertNames(): string[] {
  return [...Deno.readTextFileSync(rules).matchAll(/- alert: (\w+)/g)].map(([, name]) => name!);
}

/** Expects exactly these alerts to fire after half an hour. */
export function firing(expected: (name: string) => boolean) {
  return {
    promql_expr_test: alertNames().map((name) => ({
      expr: `count(ALERTS{alertname="${name}",alertstate="firing"})`,
      eval_time: "30m",
      exp_samples: expected(name) ? [{ labels: "{}", value: 1 }] : [],
    })),
  };
}

export function testRules(tests: readonly unknown[]): Promise<void> {
  const evaluated = { rule_files: [fileURLToPath(rules)], evaluation_interval: "1m" };
  return promtool(["test", "rules"], { ...evaluated, tests });
}
