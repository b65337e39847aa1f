/** The leaf connections as the rest of the server sees them. */
import type { LeafLinks } from "../../../ports/leaf_links.ts";
import { type Address, type Connection, NetworkFailed } from "../../../ports/network.ts";
import type { Millis } from "../../../protocol/units.ts";
import type { LeafNodeOptions } from "../embedded_nats_options.ts";
import type { Interest } from "../subjects/mod.ts";

/** One connection as monitoring shows it. */
export interface LeafView {
  readonly id: number;
  /** The peer's server name. */
  readonly remoteName: string;
  /** The peer's role. */
  readonly relation: string;
  readonly accountName: string;
  readonly host: string;
  readonly port: number;
  /** 0 before the first reply to a ping. */
  readonly roundTrip: Millis;
  /** The S2 mode or the WebSocket extension that this side writes with; empty if there is none. */
  readonly compression: string;
  /** The public key of the trusted proxy that the peer has come through. */
  readonly proxyKey?: string | undefined;
  readonly inMessages: number;
  readonly outMessages: number;
  readonly inBytes: number;
  readonly outBytes: number;
  /** The peer's interest. */
  readonly interests: readonly Interest[];
  close(reason: string, flush: boolean): void;
}

export interface LeafTable extends LeafLinks {
  list(): readonly LeafView[];
  /** The traffic of closed connections. */
  readonly past: { inMessages: number; outMessages: number; inBytes: number; outBytes: number };
  /** The address of the leaf port, if there is one. */
  readonly address: Address | undefined;
  /** The `host:port` addresses that the cluster advertises for this port. */
  readonly urls: readonly string[];
  /** Takes over a connection that has asked the WebSocket port for `/leafnode`. Closes it without a leaf port. */
  acceptWebSocket(connection: Connection): void;
  /** Called when servers have joined or left the cluster. */
  clusterChanged(): void;
  /** Logs the address of the port. */
  announce(): void;
  /** Applies the options that can change at run time. */
  reload(options: LeafNodeOptions): void;
  /** Checks the logins of an account's leaf nodes again. */
  reauthorize(account: string): void;
  /** Closes the leaf connections of an expired account. */
  expire(account: string): void;
  /** Stops accepting leaf nodes. */
  lameDuck(): void;
  close(): Promise<void>;
}

/** A server that is neither a hub nor a leaf. */
export const noLeaves: LeafTable = {
  drops: { total: 0, last: undefined },
  list: () => [],
  remotes: () => [],
  connections: () => [],
  pingRemotes() {},
  past: { inMessages: 0, outMessages: 0, inBytes: 0, outBytes: 0 },
  address: undefined,
  urls: [],
  acceptWebSocket: (connection) => void connection.close(),
  clusterChanged() {},
  announce() {},
  reload() {},
  reauthorize() {},
  expire() {},
  lameDuck() {},
  close: () => Promise.resolve(),
};

/** The leaf port could not be opened. */
export class LeafPortFailed extends NetworkFailed {}
