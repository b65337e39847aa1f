/** Starts the servers under comparison. They serve all histories of a run and end with the scenario. */
import { connect } from "@nats-io/transport-node";
import { configuration } from "../../scripts/cluster.ts";
import { STEADY } from "../support/cluster.ts";
import { eventually } from "../support/deadline.ts";
import { freePort } from "../support/ports.ts";
import { findProgram } from "../support/programs.ts";
import type { Scenario } from "../support/scenario.ts";

export const ORACLE_VERSION = "2.14.3";

export function findOracle(): string | undefined {
  return findProgram("nats-server", {
    variable: "NATS_ORACLE",
    accepts: (path) => {
      const { stdout } = new Deno.Command(path, { args: ["--version"] }).outputSync();
      return new TextDecoder().decode(stdout).trim().endsWith(`v${ORACLE_VERSION}`);
    },
    remedy: `set NATS_ORACLE to nats-server ${ORACLE_VERSION}, which scripts/install_oracle.sh installs`,
  });
}

/** Returns the client URL. */
export async function startOracle(scenario: Scenario, path: string, name: string): Promise<string> {
  // With one thread, goroutines run in nearly the same order every time.
  const options = { command: [path], env: { GOMAXPROCS: "1" } };
  const server = scenario.launch(["-js", "-sd", name, "-a", "127.0.0.1", "-p", "-1"], options);
  await server.line(/Server is ready$/);
  return server.natsUrl();
}

/** Returns the client URL of each node. */
export async function startOurs(scenario: Scenario, nodes: 1 | 3): Promise<string[]> {
  if (nodes === 1) return [(await scenario.server(["-js", "-store", "file", "-dir", "store"])).url];
  const ports = [0, 1, 2].map(() => ({ client: freePort(), monitor: freePort(), route: freePort() }));
  const urls = await Promise.all(ports.map((_, i) => {
    const text = configuration(i, ports, scenario.folder).replace("node_id:", `${STEADY}, node_id:`);
    Deno.writeTextFileSync(`${scenario.folder}/${i}.conf`, text);
    return scenario.launch(["-js", "-c", `${i}.conf`]).natsUrl();
  }));
  for (const url of urls) await waitForJetStream(url);
  return urls;
}

async function waitForJetStream(url: string): Promise<void> {
  const connection = await connect({ servers: url, timeout: 120_000 });
  try {
    await eventually(async () => {
      const reply = await connection.request("$JS.API.STREAM.NAMES").catch(() => undefined);
      return reply !== undefined && reply.json<{ error?: object }>().error === undefined ? true : undefined;
    }, `a leader's reply through ${url}`);
  } finally {
    await connection.close();
  }
}
