/** The header with which nats-server 2.15 tells a stream from an earlier one of the same name. */
import { natsHash } from "../../../protocol/accounts/account_hashes.ts";
import type { ApiError } from "../../../protocol/jetstream/mod.ts";
import type { Stream } from "../../../streaming/mod.ts";
import { apiTime } from "../read/stored_copy.ts";

/** An imported stream keeps its creation time, and so the identity that it had on nats-server. */
export function identityOf({ created }: Pick<Stream, "created">): string {
  return natsHash(apiTime(created));
}

/** In a request, an empty identity asks for the stream's own without expecting one. */
export function identityHeaders(identity: string): string {
  return `NATS/1.0\r\nNats-Stream-Identity: ${identity}\r\n\r\n`;
}

export function identityIn(headers: string): string | undefined {
  return /\nNats-Stream-Identity: *(\S*)/.exec(headers)?.[1];
}

export function identityMismatch(identity: string): ApiError {
  return { code: 400, err_code: 10225, description: `consumer's stream identity does not match: ${identity}` };
}
