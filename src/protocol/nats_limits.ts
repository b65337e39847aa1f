/** The limits and timers of the embedded NATS server. Their defaults and bounds are in the option rows. */
import type { Millis } from "./units.ts";

export interface NatsLimits {
  /** 0 or less: unlimited. */
  maxConnections: number;
  /** Per connection; 0: unlimited. */
  maxSubscriptions: number;
  /** Tokens in a subscription's subject; 0: unlimited. */
  maxSubTokens: number;
  /** Bytes of a command's arguments. */
  maxControlLine: number;
  maxPayload: number;
  /** The pending bytes at which a client is closed as a slow consumer. */
  maxPending: number;
  /** Bytes of a payload that the log shows at trace level; 0: all. */
  maxTracedMsgLen: number;
  /** The closed connections that monitoring remembers. */
  maxClosedClients: number;
  pingInterval: Millis;
  /** Pings that may stay unanswered. */
  pingMax: number;
  /** How long one write may be stuck. */
  writeDeadline: Millis;
  /** The period over which lame duck mode closes the clients. */
  lameDuckDuration: Millis;
  /** How long lame duck mode waits before it closes the first client. */
  lameDuckGracePeriod: Millis;
}
