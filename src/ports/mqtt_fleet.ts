/** What an operator sees of the edge hosts of a hub, and of the devices of any broker. */
import type { Trouble, TroubleKind } from "../protocol/monitoring/device_troubles.ts";
import type { HostStatus } from "../protocol/monitoring/host_status.ts";
import type { Millis } from "../protocol/units.ts";

export interface FleetSettings {
  readonly account: string;
  /** A topic filter with one `+`, which stands for the host's name. */
  readonly status: string;
  readonly offlineAfter: Millis;
}

export interface FleetHost {
  readonly name: string;
  /** Absent if the retained message is no status. */
  readonly status: HostStatus | undefined;
  /** The age of that message. */
  readonly age: Millis;
  /** For how long it has been offline; absent while it is online. */
  readonly offlineFor: Millis | undefined;
}

export interface Fleet extends FleetSettings {
  /** In no order. */
  readonly hosts: readonly FleetHost[];
  /** Whether the first reading of the statuses is in progress. */
  readonly isLoading: boolean;
  /** Whether it has more hosts than are read. */
  readonly isCut: boolean;
}

/** The part of a status that only the whole server knows. `account` is that of the bridge. */
export type ReportHost = (account: string) => Promise<Omit<HostStatus, "online" | "release">>;

export interface DeviceTroubles {
  /** On the leader they include those of the other nodes. */
  readonly recent: readonly Trouble[];
  /** Of this node, since its start. */
  readonly totals: ReadonlyMap<TroubleKind, number>;
  /** Takes the report of another node. */
  heard(node: string, rows: readonly Trouble[]): void;
}

export interface FleetSource {
  /** A reload replaces it. */
  readonly fleet: FleetSettings | undefined;
  readonly troubles: DeviceTroubles;
}
