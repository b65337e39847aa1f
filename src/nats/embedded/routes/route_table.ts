/** The routes as the rest of the server sees them. */
import type { ClusterOptions } from "../embedded_nats_options.ts";
import type { Interest } from "../subjects/mod.ts";
import type { Millis, Nanos } from "../../../protocol/units.ts";
import { NetworkFailed } from "../../../ports/network.ts";

/** One route as monitoring shows it. */
export interface RouteView {
  readonly id: number;
  readonly remoteId: string;
  readonly remoteName: string;
  readonly didSolicit: boolean;
  readonly isConfigured: boolean;
  readonly host: string;
  readonly port: number;
  readonly started: Nanos;
  readonly lastActivity: Nanos;
  /** 0 before the first reply to a ping. */
  readonly roundTrip: Millis;
  readonly pendingBytes: number;
  readonly inMessages: number;
  readonly outMessages: number;
  readonly inBytes: number;
  readonly outBytes: number;
  /** The peer's interest. */
  readonly interests: readonly Interest[];
}

export interface RouteTable {
  list(): readonly RouteView[];
  /** The traffic of closed routes. */
  readonly past: { inMessages: number; outMessages: number; inBytes: number; outBytes: number };
  /** The bound address of the route port; `undefined` when there is none. */
  readonly address: { readonly host: string; readonly port: number } | undefined;
  /** `host:port` of the configured routes. */
  readonly urls: readonly string[];
  /** Logs the cluster's name and the route port. */
  announce(): void;
  /** Applies the options that can change at run time. */
  reload(options: ClusterOptions): void;
  /** Announces lame duck mode to the other servers. */
  lameDuck(): void;
  close(): Promise<void>;
}

/** A server without routes. */
export const noRoutes: RouteTable = {
  list: () => [],
  past: { inMessages: 0, outMessages: 0, inBytes: 0, outBytes: 0 },
  address: undefined,
  urls: [],
  announce() {},
  reload() {},
  lameDuck() {},
  close: () => Promise.resolve(),
};

/** The route port could not be opened. */
export class RoutePortFailed extends NetworkFailed {}
