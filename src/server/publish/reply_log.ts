/**
 * Makes replies final in a cluster. Followers buffer the requests that the leader receives, so a refusal that left no
 * trace in the log could be overturned by the next leader. The leader therefore commits the request's key before it
 * sends the refusal. A refusal that cannot be committed is not sent, and the client times out.
 */
import { type Clock, sleep } from "../../ports/clock.ts";
import { type Journal, NotCommitted } from "../../ports/journal.ts";
import { type RequestKey, stanKey } from "../../protocol/operations/request_keys.ts";
import type { Millis } from "../../protocol/units.ts";
import { RequestLedger } from "./request_ledger.ts";

const MAX_PENDING = 32_768;
const RETRY_INTERVAL: Millis = 50;

interface PendingReply {
  readonly key: RequestKey;
  readonly send: (() => void) | undefined;
}

export class ReplyLog {
  /** The decisions of other leaders. It stays empty on a standalone server. */
  readonly ledger = new RequestLedger();
  readonly #journal: Pick<Journal, "commitReplies">;
  readonly #clock: Clock;
  #pending: PendingReply[] = [];
  #isCommitting = false;

  constructor(journal: Pick<Journal, "commitReplies">, clock: Clock) {
    this.#journal = journal;
    this.#clock = clock;
  }

  /** Calls `send` once no later leader can execute the request; a standalone server calls it at once. */
  record(key: RequestKey, send?: () => void): void {
    if (this.#journal.commitReplies === undefined) return send?.();
    if (this.#pending.length >= MAX_PENDING) return;
    this.#pending.push({ key, send });
    if (this.#isCommitting) return;
    this.#isCommitting = true;
    this.#clock.soon(() => void this.#commitPending());
  }

  /** As {@link record}, for a STAN request other than a publish, which its reply subject identifies. */
  refuse(reply: Uint8Array | undefined, send: () => void): void {
    if (reply !== undefined) this.record(stanKey(reply, 0, reply.length), send);
  }

  /** One commit is in flight at a time, so a flood of refusals makes larger entries rather than more. */
  async #commitPending(): Promise<void> {
    while (this.#pending.length > 0) {
      const replies = this.#pending;
      this.#pending = [];
      if (!await this.#commit(replies.map(({ key }) => key))) continue;
      for (const { send } of replies) send?.();
    }
    this.#isCommitting = false;
  }

  async #commit(keys: readonly RequestKey[]): Promise<boolean> {
    for (;;) {
      try {
        await this.#journal.commitReplies!(keys);
        return true;
      } catch (error) {
        if (!(error instanceof NotCommitted)) throw error;
        if (error.code !== "busy") return false;
        await sleep(this.#clock, RETRY_INTERVAL);
      }
    }
  }
}
