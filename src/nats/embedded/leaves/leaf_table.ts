/** What the rest of the server knows of its leaf connections: enough for totals and monitoring. */
import type { Address, Connection } from "../../../ports/network.ts";
import type { Millis } from "../../../protocol/units.ts";
import type { LeafNodeOptions } from "../embedded_nats_options.ts";
import type { Interest } from "../subjects/mod.ts";

/** One connection as monitoring shows it. */
export interface LeafView {
  readonly id: number;
  /** What the other server calls itself. */
  readonly remoteName: string;
  /** What the other server is to this one. */
  readonly relation: string;
  readonly accountName: string;
  readonly host: string;
  readonly port: number;
  /** 0 before the first answer to a ping. */
  readonly roundTrip: Millis;
  /** The S2 mode or the WebSocket extension that this side writes with; empty if there is none. */
  readonly compression: string;
  readonly inMessages: number;
  readonly outMessages: number;
  readonly inBytes: number;
  readonly outBytes: number;
  /** What the other server wants. */
  readonly interests: readonly Interest[];
  close(reason: string, flush: boolean): void;
}

export interface LeafTable {
  list(): readonly LeafView[];
  /** Messages and bytes of connections that are gone. */
  readonly past: { inMessages: number; outMessages: number; inBytes: number; outBytes: number };
  /** Where leaves connect; `undefined` when they cannot. */
  readonly address: Address | undefined;
  /** The same as `host:port` for the rest of the cluster to pass on. */
  readonly urls: readonly string[];
  /** Takes over a connection that has asked the WebSocket port for `/leafnode`. Closes it without a leaf port. */
  acceptWebSocket(connection: Connection): void;
  /** Other servers of the cluster have come or gone. */
  clusterChanged(): void;
  /** Has the log name the port. */
  announce(): void;
  /** Takes over what of its options can change while it runs. */
  reload(options: LeafNodeOptions): void;
  /** Looks again at who may be a leaf in an account. */
  reauthorize(account: string): void;
  /** An account has come to its end. */
  expire(account: string): void;
  /** Takes no new leaves. */
  lameDuck(): void;
  close(): Promise<void>;
}

/** A server that is neither a hub nor a leaf. */
export const noLeaves: LeafTable = {
  list: () => [],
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
