/** The parts of one account's broker that its request handlers share. */
import type { Accepted } from "./accepted.ts";
import type { Captures } from "./captures.ts";
import type { AccountDependencies, Schedule } from "./dependencies.ts";
import type { Retained } from "./retained.ts";
import type { Rights } from "./rights.ts";
import type { Router } from "./router.ts";
import type { SessionLog } from "./session_log.ts";
import type { Subscriptions } from "./subscriptions.ts";
import type { QueueExpiry } from "./queue_expiry.ts";
import type { TopicOrder } from "./topic_order.ts";

export interface AccountParts extends AccountDependencies {
  readonly log: SessionLog;
  readonly subscriptions: Subscriptions;
  readonly retained: Retained;
  readonly rights: Rights;
  readonly order: TopicOrder;
  readonly expiry: QueueExpiry;
  readonly router: Router;
  readonly captures: Captures;
  readonly accepted: Accepted;
  readonly schedule: Schedule;
  /** Drops the account's state, which is then recovered. */
  readonly failed: (error: unknown) => void;
}
