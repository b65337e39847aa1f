/** Embedded NATS servers as hubs and leaf nodes on this machine. */
import type {
  EmbeddedNatsOptions,
  LeafPortOptions,
  LeafRemoteOptions,
  NatsServer,
} from "../../../src/nats/embedded/mod.ts";
import { eventually } from "../deadline.ts";

/** Returns the options of a hub that accepts any leaf node. */
export function hubOptions(port: Partial<LeafPortOptions> = {}): Partial<EmbeddedNatsOptions> {
  return {
    leafNodes: { port: { host: "127.0.0.1", port: 0, authorization: {}, ...port } },
  };
}

/** Returns the options of a leaf node that dials the hub's leaf `port`. */
export function leafOptions(port: number, remote: Partial<LeafRemoteOptions> = {}): Partial<EmbeddedNatsOptions> {
  return {
    leafNodes: { remotes: [{ urls: [`nats-leaf://127.0.0.1:${port}`], ...remote }], reconnectDelay: 100 },
  };
}

export function leafPort(server: NatsServer): number {
  return server.leaves.address!.port;
}

/** Waits until a server has `count` leaf connections. */
export async function leafed(server: NatsServer, count = 1): Promise<void> {
  await eventually(() => server.leaves.list().length === count || undefined, `${count} leaf connections`);
}
