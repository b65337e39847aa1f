/** Runs the Go program that generates certificates and presents them. */
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { findProgram } from "../../support/processes/programs.ts";
import type { Scenario } from "../../support/scenario.ts";

export type Role = "client" | "server";

export interface ChainCase {
  readonly changes: readonly string[];
  readonly chain: string;
  readonly authorities: string;
  readonly host: string;
  /** Go's errors, by the role of the chain's holder. Empty if Go accepts the chain. */
  readonly refusals: Readonly<Record<Role, string>>;
}

export interface SubjectCase {
  readonly subject: string;
  readonly certificate: string;
  readonly users: readonly string[];
}

export interface Generated {
  /** Where the chains are presented. */
  readonly port: number;
  readonly chains: readonly ChainCase[];
  readonly subjects: readonly SubjectCase[];
  /** The issuer of the subjects' certificates, and their key. */
  readonly authority: string;
  readonly key: string;
}

export const go: string | undefined = findProgram("go");
export const SEED: string = Deno.env.get("SEED") ?? "1";

export async function generate(scenario: Scenario, kind: "chains" | "subjects", count: number): Promise<Generated> {
  assert.ok(go !== undefined);
  const child = new Deno.Command(go, {
    args: ["run", ".", "-seed", SEED, `-${kind}`, Deno.env.get("COUNT") ?? String(count)],
    cwd: fileURLToPath(new URL("go", import.meta.url)),
    stdin: "piped",
    stdout: "piped",
  }).spawn();
  scenario.finally(async () => {
    await child.stdin.close();
    await child.status;
  });
  let line = "";
  for await (const text of child.stdout.pipeThrough(new TextDecoderStream())) {
    line += text;
    if (line.endsWith("\n")) break;
  }
  return JSON.parse(line) as Generated;
}
