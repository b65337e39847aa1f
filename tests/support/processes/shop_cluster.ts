/** Three nodes of a streaming cluster that are leaf nodes of a hub. */
import { freePorts } from "../ports.ts";
import type { Scenario } from "../scenario.ts";
import type { ServerProcess } from "./server_process.ts";

/** Starts the nodes with the cluster id `shop`. Each is configured to dial the hub. */
export async function startShopCluster(fixture: Scenario, urls: readonly string[]): Promise<ServerProcess[]> {
  const names = ["a", "b", "c"];
  const ports = freePorts(3);
  const routes = ports.map((port) => `"nats://127.0.0.1:${port}"`).join(", ");
  const nodes = names.map((name, i) => {
    const peers = names.filter((other) => other !== name).map((other) => `"${other}"`).join(", ");
    Deno.writeTextFileSync(
      `${fixture.folder}/${name}.conf`,
      `server_name: ${name}
cluster { name: shop, listen: "127.0.0.1:${ports[i]}", routes: [${routes}] }
leafnodes { remotes: [{ urls: [${urls.map((url) => `"${url}"`).join(", ")}] }] }
streaming { id: shop, store: file, dir: ${name}, cluster { node_id: ${name}, peers: [${peers}] } }
`,
    );
    return fixture.launch(["-a", "127.0.0.1", "-p", "-1", "-c", `${name}.conf`]);
  });
  await Promise.all(nodes.map((node) => node.line(/Leafnode connection created for account/)));
  return nodes;
}
