/** The ports and configuration files of three nodes on this machine, for tests and benchmarks. */

const names = ["a", "b", "c"] as const;

/** The ports of one node. */
interface Ports {
  readonly client: number;
  readonly monitor: number;
  readonly route: number;
}

/** Each node's ports, in the order of the names. */
export function portsFrom(first: number): readonly Ports[] {
  return names.map((_, i) => ({ client: first + i, monitor: first + 4000 + i, route: first + 2000 + i }));
}

/** The configuration file of one node: NATS settings, then streaming settings, as on three hosts. */
export function configuration(index: number, ports: readonly Ports[], folder: string): string {
  const own = ports[index]!;
  const others = names.filter((_, i) => i !== index);
  const routes = ports.filter((_, i) => i !== index).map(({ route }) => `"nats://127.0.0.1:${route}"`);
  return `listen: 127.0.0.1:${own.client}
http: 127.0.0.1:${own.monitor}
cluster {
  name: local
  listen: 127.0.0.1:${own.route}
  routes: [${routes.join(", ")}]
}
streaming {
  id: test-cluster
  store: file
  dir: "${folder}/${names[index]}/store"
  cluster {
    node_id: "${names[index]}"
    peers: [${others.map((name) => `"${name}"`).join(", ")}]
    log_path: "${folder}/${names[index]}/log"
  }
}
`;
}
