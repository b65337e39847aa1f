/** MQTT sessions and retained messages, as admin commands and the status page report them. */

export interface SessionView {
  readonly account: string;
  readonly client_id: string;
  /** Tells the session from an earlier or later one of the same client. */
  readonly id: number;
  readonly connected: boolean;
  /** The node of the last connection. */
  readonly node: string;
  /** When that connection ended, in Unix milliseconds; absent while it lasts. */
  readonly closed_at?: number | undefined;
  /** How long the session outlives a connection, in seconds; absent if it never expires. */
  readonly expiry?: number | undefined;
  readonly subs_count: number;
  readonly queued: number;
  readonly queued_bytes: number;
  /** The messages that its full queue has missed since this server began to lead. */
  readonly missed: number;
}

export interface SessionDetails extends SessionView {
  readonly subscriptions: readonly { readonly filter: string; readonly qos: number }[];
  readonly will_topic?: string | undefined;
}

export interface RetainedView {
  readonly topic: string;
  /** What the message counts towards the storage limits. */
  readonly stored_bytes: number;
}

export interface RetainedDetails extends RetainedView {
  readonly qos: number;
  /** The seconds until it expires; absent if it never does. */
  readonly expires_in?: number | undefined;
  readonly payload: Uint8Array;
}

export interface RetainedList {
  readonly messages: readonly RetainedView[];
  /** Every listed message has a lower sequence. A removal passes it on, so that its repetition spares newer ones. */
  readonly before: number;
  /** The matching messages, listed or not. */
  readonly total: number;
  /** The `from` of the next page, if there is one. */
  readonly next?: number | undefined;
}

/** Which retained messages are listed: a page in the order of storage, or the first `limit` by topic. By default all. */
export interface RetainedRange {
  readonly from?: number | undefined;
  readonly limit?: number | undefined;
}
