/** The records that stores keep besides messages, with the Go server's protobuf fields. */
import { bool, bytes, int32, type Message, message, string, uint64 } from "../bytes/schema.ts";

/** The server's identity and subjects, written on first start. */
export const ServerInfo = message({
  clusterId: string(1),
  discovery: string(2),
  publish: string(3),
  subscribe: string(4),
  unsubscribe: string(5),
  close: string(6),
  subClose: string(7),
  acksSubs: string(8),
  nodeId: string(9),
  /** The cluster's identity, 32 hexadecimal digits; empty on a standalone server. The Go server skips this field. */
  clusterIdentity: string(100),
  /**
   * How the store of a cluster node was last used: `clustered`; `alone`, as a standalone server; or `apart`, if it has
   * since stored messages that the cluster does not know. Empty if it was not recorded or the store is not a node's.
   */
  mode: string(101),
  /** The NATS account that owns the data. Empty until a server with an embedded NATS server has opened the store. */
  account: string(102),
  /** The state of the import of a nats-server's directory: `pending`, or `done <fingerprint>`. Empty if there was none. */
  natsImport: string(103),
  /** The intervals that the time has skipped before it had a record; see `ClockSteps`. */
  clockSteps: string(110),
  /** A standalone server's `TimeRecord`. A cluster has it in its log. */
  time: string(111),
});
export type ServerInfo = Omit<Message<typeof ServerInfo>, "account" | "natsImport" | "clockSteps" | "time"> & {
  account?: string;
  natsImport?: string;
  clockSteps?: string;
  time?: string;
};

/** A registered client. `pingInterval` in seconds. */
export const ClientInfo = message({
  id: string(1),
  heartbeatInbox: string(2),
  connId: bytes(3),
  protocol: int32(4),
  pingInterval: int32(5),
  pingMaxOut: int32(6),
});
export type ClientInfo = Message<typeof ClientInfo>;

export const ClientDelete = message({ id: string(1) });
export type ClientDelete = Message<typeof ClientDelete>;

/** A subscription. Durable queue members have `queueGroup` `<durable>:<group>` and no `durableName`. */
export const SubscriptionState = message({
  id: uint64(1),
  clientId: string(2),
  queueGroup: string(3),
  inbox: string(4),
  ackInbox: string(5),
  maxInFlight: int32(6),
  ackWaitInSecs: int32(7),
  durableName: string(8),
  lastSent: uint64(9),
  isDurable: bool(10),
  isClosed: bool(11),
});
export type SubscriptionState = Message<typeof SubscriptionState>;

export const SubscriptionDelete = message({ id: uint64(1) });
export type SubscriptionDelete = Message<typeof SubscriptionDelete>;
