/** What an in-process bus needs from its server. */
import type { Clock } from "../../../ports/clock.ts";
import type { LimitedLog } from "../../../ports/limited_log.ts";
import type { NatsEndpoint } from "../../../ports/message_bus.ts";
import type { Account, Delivery } from "../delivery/mod.ts";
import type { InProcessBus } from "./in_process_bus.ts";
import type { Message } from "../messages/message.ts";
import type { StoredReads, Turn } from "../output/mod.ts";

/** `api`: subscriptions to `$JS.…` receive nothing and announce no interest. `all`: the bus is disconnected. */
export type Suspension = "none" | "api" | "all";

export interface BusPlacement {
  /** Makes the bus a branch of `root` in another account. */
  readonly branch?: { readonly root: InProcessBus; readonly account: Account };
  /** The prefix of the reply subjects of its requests. */
  readonly inboxes?: string | undefined;
}

export interface BusHost {
  readonly clock: Clock;
  readonly turn: Turn;
  readonly delivery: Delivery;
  /** The account and user of the bus. */
  readonly own: { readonly account: Account; readonly user: string };
  readonly violations: LimitedLog;
  readonly url: string;
  readonly way: NatsEndpoint;
  readonly limits: { readonly maxPayload: number; readonly maxPending: number };
  uniqueId(): string;
  /** See `MessageBus.requester`. `account` is that of the bus. Absent if the bus serves no API. */
  requesterOf?(message: Message, account: string): object | undefined;
  isMember?(serverId: string): boolean;
  /** Absent if the bus sends no stored messages. */
  storedReads?(): StoredReads;
  /** `branch` is the account of a branch; `undefined` for any other bus. */
  suspension(branch: Account | undefined): Suspension;
  openBranch(root: InProcessBus, account: string): InProcessBus;
  busClosed(bus: InProcessBus): void;
}
