/** The server's state, as the pages read it. */
import type { Account } from "../delivery/mod.ts";
import type { Address, Network } from "../../../ports/network.ts";
import type { Client } from "../clients/mod.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { ClosedClients } from "./closed_clients.ts";
import type { ClusterView } from "../cluster_view.ts";
import type { EmbeddedNatsOptions, Limits } from "../embedded_nats_options.ts";
import type { InProcessBus } from "../bus/in_process_bus.ts";
import type { LeafTable } from "../leaves/mod.ts";
import type { Nanos } from "../../../protocol/units.ts";
import type { RouteTable } from "../routes/mod.ts";
import type { Authenticator } from "../security/mod.ts";
import type { Totals } from "../totals.ts";

export interface ShownServer {
  readonly serverId: string;
  readonly serverName: string;
  readonly version: string;
  readonly options: EmbeddedNatsOptions;
  readonly limits: Limits;
  readonly clock: Clock;
  readonly network: Pick<Network, "certificates">;
  /** The address of the client port. */
  readonly address: Address;
  /** `undefined` without a WebSocket port. */
  readonly webSocketAddress: Address | undefined;
  /** `undefined` without an MQTT port. */
  readonly mqtt: { readonly address: Address } | undefined;
  /** Wall time of the start, and of the last change of the options. */
  readonly started: Nanos;
  readonly configured: Nanos;
  readonly lameDuckMode: boolean;
  readonly closing: boolean;
  readonly cluster: ClusterView;
  readonly accounts: ReadonlyMap<string, Account>;
  readonly sessions: ReadonlyMap<number, Client>;
  readonly clients: {
    readonly closedClients: ClosedClients;
    readonly clientPorts: { readonly authenticator: Authenticator };
  };
  readonly localBuses: { readonly all: ReadonlySet<InProcessBus> };
  readonly routes: RouteTable;
  readonly leaves: LeafTable;
  /** Also counts the requests for pages. */
  readonly totals: Totals;
}
