/** The server topologies that benchmarks measure, and the resource usage of all their processes, including NATS. */
import { eventually } from "../support/deadline.ts";
import { natsServerPath, startNatsServer } from "../support/processes/nats_server.ts";
import { freePorts } from "../support/ports.ts";
import type { Scenario } from "../support/scenario.ts";
import type { LaunchOptions, ServerProcess } from "../support/processes/server_process.ts";

/**
 * `beside`: one server and a NATS server; `cluster`: three nodes and one; `hosts`: three nodes with NATS inside, joined
 * by routes.
 */
export type Arrangement = "alone" | "beside" | "cluster" | "hosts";

export interface Arranged {
  /** Where clients connect. */
  readonly url: string;
  readonly pids: readonly number[];
}

const NODES = ["a", "b", "c"] as const;
const UNLIMITED = ["-mm", "0", "-mb", "0"];
/** What the machine's NATS server logs, in the scenario's folder. */
export const NATS_LOG = "nats.log";

/** Starts the servers and waits until they are ready. `args` are passed to each. */
export async function arrange(
  fixture: Scenario,
  arrangement: Arrangement,
  args: readonly string[],
  launch: LaunchOptions,
): Promise<Arranged> {
  if (arrangement === "alone") {
    const { server, url } = await fixture.server([...UNLIMITED, ...args], launch);
    return { url, pids: [server.pid] };
  }
  if (arrangement === "hosts") return await startHosts(fixture, args, launch);
  const nats = await startNats(fixture, launch);
  const common = ["-a", "127.0.0.1", "-nats_server", nats.url, ...UNLIMITED, ...args];
  if (arrangement === "beside") {
    const server = fixture.launch(common, launch);
    await logged([server], "Streaming Server is ready");
    return { url: nats.url, pids: [nats.pid, server.pid] };
  }
  const nodes = NODES.map((id) =>
    fixture.launch([
      ...["-clustered", "-cluster_node_id", id, "-cluster_peers", NODES.filter((other) => other !== id).join()],
      ...["-store", "file", "-dir", `store-${id}`, "-cluster_log_path", `log-${id}`, ...common],
    ], launch)
  );
  await logged(nodes, "finished leader promotion actions");
  return { url: nats.url, pids: [nats.pid, ...nodes.map(({ pid }) => pid)] };
}

/** All candidates use nats-server if it is installed. Otherwise each uses its own embedded server. */
async function startNats(fixture: Scenario, launch: LaunchOptions): Promise<{ url: string; pid: number }> {
  if (natsServerPath === undefined) {
    const { server, url } = await fixture.server(["-cid", "carrier"], launch);
    return { url, pid: server.pid };
  }
  const { port, pid, stop } = await startNatsServer({ config: `log_file: "${fixture.folder}/${NATS_LOG}"` });
  fixture.finally(() => stop());
  return { url: `nats://127.0.0.1:${port}`, pid };
}

async function startHosts(fixture: Scenario, args: readonly string[], launch: LaunchOptions): Promise<Arranged> {
  const ports = freePorts(2 * NODES.length);
  const routes = ports.slice(NODES.length);
  const nodes = NODES.map((id, i) => {
    const others = (of: readonly (string | number)[]) => of.filter((_, other) => other !== i);
    const urls = others(routes).map((port) => `"nats://127.0.0.1:${port}"`);
    Deno.writeTextFileSync(
      `${fixture.folder}/${id}.conf`,
      `listen: "127.0.0.1:${ports[i]}"
cluster { listen: "127.0.0.1:${routes[i]}", routes: [${urls.join(", ")}] }
streaming {
  store: file, dir: "store-${id}", store_limits { max_msgs: 0, max_bytes: 0 }
  cluster { node_id: "${id}", peers: [${others(NODES).map((other) => `"${other}"`).join(", ")}], log_path: "log-${id}" }
}
`,
    );
    return fixture.launch(["-c", `${id}.conf`, ...args], launch);
  });
  await logged(nodes, "finished leader promotion actions");
  return { url: `nats://127.0.0.1:${ports[0]}`, pids: nodes.map(({ pid }) => pid) };
}

/** Waits until one of the servers logs `text`. */
async function logged(servers: readonly ServerProcess[], text: string): Promise<void> {
  await eventually(
    () => servers.some(({ lines }) => lines.some((line) => line.includes(text))) || undefined,
    `a server that says "${text}"`,
  );
}

/** Returns the CPU seconds that these processes have used, from Linux's ticks of 10 ms. */
export function cpuOf(pids: readonly number[]): number {
  let ticks = 0;
  for (const pid of pids) {
    const fields = Deno.readTextFileSync(`/proc/${pid}/stat`).split(") ").at(-1)!.split(" ");
    ticks += Number(fields[11]) + Number(fields[12]);
  }
  return ticks / 100;
}
