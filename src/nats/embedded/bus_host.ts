/** What an in-process bus needs from its server. */
import type { Clock } from "../../ports/clock.ts";
import type { LimitedLog } from "../../ports/limited_log.ts";
import type { NatsEndpoint } from "../../ports/message_bus.ts";
import type { Account, Delivery } from "./delivery/mod.ts";
import type { InProcessBus } from "./in_process_bus.ts";
import type { Turn } from "./output/mod.ts";

export interface BusHost {
  readonly clock: Clock;
  readonly turn: Turn;
  readonly delivery: Delivery;
  /** The account and user of the bus. */
  readonly own: { readonly account: Account; readonly user: string };
  /** While true, subscriptions to `$JS.…` receive nothing and announce no interest. */
  readonly isJetStreamSuspended: boolean;
  readonly violations: LimitedLog;
  readonly url: string;
  readonly way: NatsEndpoint;
  readonly limits: { readonly maxPayload: number; readonly maxPending: number };
  uniqueId(): string;
  busClosed(bus: InProcessBus): void;
}
