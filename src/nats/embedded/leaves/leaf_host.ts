/** What leaf connections need from their server. */
import type { LeafView } from "./leaf_table.ts";
import type { Account, Delivery } from "../delivery/mod.ts";
import type { ClusterView } from "../cluster_view.ts";
import type { LimitedLog } from "../../../ports/limited_log.ts";
import type { Network } from "../../../ports/network.ts";
import type { Random } from "../../../ports/random.ts";
import type { SessionHost } from "../sessions/mod.ts";
import type { RemoteLatency } from "../imports/mod.ts";
import type { TraceLoader } from "../trace_loader.ts";

export interface LeafHost extends SessionHost {
  readonly options: { readonly systemAccount?: string; readonly unexported?: readonly string[] };
  readonly serverId: string;
  readonly serverName: string;
  readonly version: string;
  readonly network: Network;
  readonly random: Random;
  readonly delivery: Delivery;
  readonly measures: RemoteLatency;
  readonly tracing: TraceLoader;
  /** A rate-limited log for permission violations. */
  readonly violations: LimitedLog;
  /** Whether clients may use headers. */
  readonly headers: boolean;
  readonly cluster: ClusterView;
  /** Returns the named account, or the global one for `undefined`. */
  accountOf(name: string | undefined): Account;
  /** Called when a new connection may have made more subscribers reachable. */
  routeAdded(): void;
  /** Called when a connection has joined its account, and when such a connection has closed. */
  leafJoined(leaf: LeafView): void;
  leafLeft(leaf: LeafView, reason: string): void;
  nextConnectionId(): number;
  uniqueId(): string;
}
