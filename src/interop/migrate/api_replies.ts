/** Turns errors of the JetStream API into CopyFailed. */
import { CopyFailed } from "./copy_failed.ts";
import { type ApiError, JetStreamApiError } from "./library.ts";

/**
 * Refusals that pass by themselves, by `err_code` (nats-server's list is its `server/errors.json`). The status beside it does
 * not tell them from the others.
 */
const PASSING = new Set([
  10004, // incomplete results
  10005, // no server for a new stream, as one is offline
  10007, // not assigned to this server
  10008, // JetStream is temporarily unavailable
  10009, // this server does not lead
  10023, // insufficient resources: a disk is full, or too much is in flight
  10035, // account not found: the server is starting
  10039, // not enabled for the account: the same
  10041, // the servers do not agree
  10075, // no server to move a stream to
  10076, // JetStream is not enabled: the server is starting
  10077, // the stream cannot write
  10118, // the stream's server is offline
  10119, // the consumer's server is offline
  10124, // the stream is being moved
  10130, // an interrupted restoration has the stream's name
  10167, // too many requests
  10194, // the stream is offline, with a reason
  10195, // the consumer is offline, with a reason
  10202, // a server is joining or leaving
]);

/** `absent`: the code of a refusal that stands for `undefined`. */
export async function replyOf<T>(ask: () => Promise<T>): Promise<T>;
export async function replyOf<T>(ask: () => Promise<T>, absent: number): Promise<T | undefined>;
export async function replyOf<T>(ask: () => Promise<T>, absent?: number): Promise<T | undefined> {
  try {
    return await ask();
  } catch (error) {
    if (error instanceof JetStreamApiError && error.code === absent) return undefined;
    throw failureOf(error);
  }
}

/** Yields messages, and turns an error that ends them into CopyFailed. */
export async function* repliesOf<T>(messages: AsyncIterable<T>): AsyncGenerator<T> {
  try {
    yield* messages;
  } catch (error) {
    throw failureOf(error);
  }
}

/** A refusal is permanent unless its code is transient. A missing reply is transient. */
export function failureOf(cause: unknown): CopyFailed {
  if (cause instanceof JetStreamApiError) return refusalOf(cause.apiError(), cause);
  const { name, message: text } = cause instanceof Error ? cause : new Error(String(cause));
  const message = name === "JetStreamNotEnabled" ? "no JetStream server replied" : text;
  return new CopyFailed("again", message, { cause });
}

export function refusalOf({ err_code, description }: ApiError, cause?: unknown): CopyFailed {
  return new CopyFailed(PASSING.has(err_code) ? "again" : "impossible", description, { cause });
}
