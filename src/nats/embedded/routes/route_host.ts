/** What the routes need from their server. */
import type { Account, Delivery } from "../delivery/mod.ts";
import type { ClusterView } from "../cluster_view.ts";
import type { Network } from "../../../ports/network.ts";
import type { Random } from "../../../ports/random.ts";
import type { SessionHost } from "../sessions/mod.ts";
import type { RemoteLatency } from "../imports/mod.ts";
import type { TraceLoader } from "../trace_loader.ts";

export interface RouteHost extends SessionHost {
  readonly serverId: string;
  readonly serverName: string;
  readonly version: string;
  readonly network: Network;
  readonly random: Random;
  readonly delivery: Delivery;
  readonly measures: RemoteLatency;
  readonly tracing: TraceLoader;
  /** Whether clients may use headers. */
  readonly headers: boolean;
  readonly accounts: ReadonlyMap<string, Account>;
  /** Returns the account that a peer names, or `undefined` if it cannot exist. */
  accountOfPeer(name: string): Account | undefined;
  /** The `host:port` addresses at which clients reach this server. */
  readonly clientUrls: readonly string[];
  /** Its WebSocket addresses. */
  readonly webSocketUrls: readonly string[];
  /** Its advertised leaf port addresses. */
  readonly leafUrls: readonly string[];
  nextConnectionId(): number;
  /** Called when the cluster's name or the other servers' URLs have changed. */
  setCluster(view: ClusterView): void;
  /** Called when a route to another server is established. */
  routeAdded(): void;
}
