/** What admin commands need from the MQTT broker. */
import type {
  RetainedDetails,
  RetainedList,
  RetainedRange,
  SessionDetails,
  SessionView,
} from "../protocol/monitoring/mqtt_views.ts";
import type { DeviceTroubles, Fleet } from "./mqtt_fleet.ts";
import type { Refusal } from "../protocol/operations/outcomes.ts";
import type { Page, PageRequest } from "../protocol/admin_pages.ts";

/** Each call rejects with NotCommitted `busy` if the broker restarts first, and with StoreFailed. */
export interface AccountInspector {
  sessions(page: PageRequest): Promise<Page<SessionView>>;
  session(clientId: string): Promise<SessionDetails | undefined>;
  /** Closes the connection, publishes the will and drops the queue. Resolves to whether the session existed. */
  removeSession(clientId: string, id: number | undefined): Promise<boolean | Refusal>;
  /** Without a filter it lists all, also those whose topic begins with `$`. */
  retained(filter: string | undefined, range?: RetainedRange): Promise<RetainedList | Refusal>;
  retainedMessage(topic: string): Promise<RetainedDetails | undefined>;
  /** Resolves to the number of removed messages. Subscribers are not told. */
  removeRetained(filter: string, before: number): Promise<number | Refusal>;
}

export interface MqttInspector {
  /** The name of the account that has the STAN channels. */
  readonly streamingAccount: string;
  /** Absent on a follower, and without a `fleet` block. */
  readonly fleet: Fleet | undefined;
  readonly troubles: DeviceTroubles;
  /** Returns `undefined` if MQTT has never been used in the account. */
  inspect(account: string): AccountInspector | Refusal | undefined;
}
