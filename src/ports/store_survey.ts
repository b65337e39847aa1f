/** Access to a store that has not been recovered, for a server whose memory may not hold all of its channels. */
import type { ServerInfo } from "../protocol/messages/stored_records.ts";

/** Reduces a metadata record to what the caller keeps of it, if anything. */
export type RecordDigest<T> = (key: string, text: string) => T | undefined;

export interface SurveyedChannel<T> {
  readonly subscriptions: number;
  /** The pending messages of all subscriptions. */
  readonly pending: number;
  /** The digests of the live metadata records. */
  readonly records: Iterable<T>;
}

/** Valid until `Store.recover`. What is unreadable counts as absent, and is left to the recovery. */
export interface StoreSurvey {
  readonly info: ServerInfo;
  readonly channels: readonly string[];
  /** Returns the stored size of a channel's subscriptions and metadata, without reading them. */
  recordBytes(channel: string): number;
  /** Throws StoreFailed `corrupt` for a wrong key. */
  read<T>(channel: string, digest: RecordDigest<T>): SurveyedChannel<T>;
  /** Deletes a channel durably. Rejects with StoreFailed, and may then be repeated. */
  delete(channel: string): Promise<void>;
}
