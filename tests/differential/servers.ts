/** Starts the servers under comparison. They serve all histories of a run and end with the scenario. */
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { configuration } from "../../scripts/cluster.ts";
import { STEADY } from "../support/processes/cluster.ts";
import { eventually } from "../support/deadline.ts";
import { freePort } from "../support/ports.ts";
import { findProgram } from "../support/processes/programs.ts";
import type { Scenario } from "../support/scenario.ts";
import type { LaunchOptions } from "../support/processes/server_process.ts";
import { startLeafTopology } from "./leaf_topology.ts";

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

/** With one thread, goroutines run in nearly the same order every time. */
function oracleOptions(path: string): LaunchOptions {
  return { command: [path], env: { GOMAXPROCS: "1" } };
}

/** The URL may have a user and a password. */
export function connectTo(url: string): Promise<NatsConnection> {
  const { host, username: user, password: pass } = new URL(url);
  return connect({ servers: host, ...user === "" ? {} : { user, pass }, reconnect: false, timeout: 120_000 });
}

/** Starts a hub and a leaf node: nats-server at `oracle`, or this server. Returns the URL of each entry. */
export async function startHubAndLeaf(scenario: Scenario, name: string, oracle?: string): Promise<string[]> {
  const urls = await startLeafTopology(scenario, name, oracle === undefined ? {} : oracleOptions(oracle));
  for (const url of urls) await waitForJetStream(url);
  return urls;
}

/** Returns the client URL. */
export async function startOracle(
  scenario: Scenario,
  path: string,
  name: string,
  args: readonly string[] = [],
): Promise<string> {
  const server = scenario.launch(["-js", "-sd", name, "-a", "127.0.0.1", "-p", "-1", ...args], oracleOptions(path));
  await server.line(/Server is ready$/);
  return server.natsUrl();
}

/** Returns the client URL of each node. */
export async function startOurs(scenario: Scenario, nodes: 1 | 3, args: readonly string[] = []): Promise<string[]> {
  if (nodes === 1) return [(await scenario.server(["-js", "-store", "file", "-dir", "store", ...args])).url];
  const ports = [0, 1, 2].map(() => ({ client: freePort(), monitor: freePort(), route: freePort() }));
  const urls = await Promise.all(ports.map((_, i) => {
    const text = configuration(i, ports, scenario.folder).replace("node_id:", `${STEADY}, node_id:`);
    Deno.writeTextFileSync(`${scenario.folder}/${i}.conf`, text);
    return scenario.launch(["-js", "-c", `${i}.conf`, ...args]).natsUrl();
  }));
  for (const url of urls) await waitForJetStream(url);
  return urls;
}

async function waitForJetStream(url: string): Promise<void> {
  const connection = await connectTo(url);
  try {
    await eventually(async () => {
      const reply = await connection.request("$JS.API.STREAM.NAMES").catch(() => undefined);
      return reply !== undefined && reply.json<{ error?: object }>().error === undefined ? true : undefined;
    }, `a leader's reply through ${url}`);
  } finally {
    await connection.close();
  }
}
