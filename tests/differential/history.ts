/** A history is a list of client actions on one stream. It is plain data, and every subset of its steps can be run. */

export type Json = null | boolean | number | string | Json[] | Fields;
export type Fields = { [name: string]: Json };

/**
 * `fields` is the request's JSON, or the headers of a message. These strings in it are resolved when the step runs, so
 * that a step stays meaningful when earlier steps are removed:
 *
 * - `@last-2`, `@last+1`: relative to the stream's last sequence
 * - `@time-2`: the timestamp of the message at `@last-2`
 * - `@subject`: the sequence of the latest message published to the message's subject
 */
export type Step = Action & { readonly spelling?: Spelling };

export interface Spelling {
  readonly seed: number;
  /** Adds unknown fields, which both servers ignore with `strict: false`. */
  readonly isLenient?: boolean;
}

type Action =
  | { readonly kind: StreamRequest; readonly fields: Fields }
  | { readonly kind: ConsumerRequest; readonly consumer: string; readonly fields: Fields }
  /** The messages are sent without waiting for replies in between. */
  | { readonly kind: "publish"; readonly messages: readonly Message[] }
  /** `back` counts the consumer's deliveries from the latest: only unacknowledged ones, unless `repeat` is set. */
  | {
    readonly kind: "ack";
    readonly consumer: string;
    readonly back: number;
    readonly repeat: boolean;
    readonly body: string;
  }
  /** `unsubscribe` drops the consumer's deliver subject and the inboxes of its pull requests. */
  | { readonly kind: "subscribe" | "unsubscribe" | "delete consumer"; readonly consumer: string };

/** The fields of an update are merged into the last configuration that the server accepted. */
export type StreamRequest =
  | "create origin"
  | "create stream"
  | "update stream"
  | "purge"
  | "delete message"
  | "get"
  | "direct get";
export type ConsumerRequest = "create consumer" | "update consumer" | "pull" | "pause" | "reset";

export interface Message {
  readonly subject: string;
  readonly size: number;
  /** In a fast batch: `<id>.<flow>.<gaps>.<sequence>.<operation>` of the reply subject. Such a message is sent alone. */
  readonly fast?: string;
  readonly fields: Fields;
}

export type History = readonly Step[];

/** The name of the stream that a "create origin" step creates. Publishes then go there, and the stream copies them. */
export function originOf(stream: string): string {
  return `${stream}_origin`;
}
