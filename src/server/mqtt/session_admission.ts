/** Decides whether the account's limits admit a CONNECT, and counts what its sessions hold. */
import { type ConnectRequest, type MqttMessage, Reason } from "../../protocol/mqtt/mod.ts";
import { minimumsOfSession, refusalOfMemory } from "./account_memory.ts";
import type { AccountParts } from "./account_parts.ts";
import { RECORD_BYTES, recordSizeOf } from "./records.ts";
import type { Session } from "./session.ts";

/** What the objects of a session take in memory, without its texts and subscriptions. */
export const SESSION_MEMORY = 1_024;

export interface Admitted {
  /** The records do not fit into the storage limits, and use the reserve. */
  readonly isAboveLimit: boolean;
}

interface Refused {
  readonly reason: number;
  readonly text: string;
}

export class SessionAdmission {
  readonly #parts: AccountParts;
  readonly #counted = new Map<Session, { readonly memory: number; readonly excess: number }>();
  /** The part of the reserve that is in use. */
  #excess = 0;

  constructor(parts: AccountParts) {
    this.#parts = parts;
  }

  /**
   * `resumed` is the session that the client continues, and `replaced` any that it has.
   * Clients must connect to free space, so the reserve admits all but a further session that outlives its connection.
   */
  decide(request: ConnectRequest, resumed: Session | undefined, replaced: Session | undefined): Admitted | Refused {
    const { log, host: { limits: { maxSessions } } } = this.#parts;
    const { clientId, message, expiry, login = "" } = request;
    if (replaced === undefined && this.#counted.size >= maxSessions) {
      const text = `the account has ${maxSessions} sessions: let some expire, or raise max_sessions`;
      return { reason: Reason.quotaExceeded, text };
    }
    const addsSession = replaced === undefined && expiry > 0;
    // A lack of memory or disk space passes, and must not be final for a client that may have been connected before.
    const lack = addsSession ? Reason.quotaExceeded : Reason.busy;
    const freed = replaced && this.#counted.get(replaced);
    const growth = memoryOf(clientId + login, message) - (freed?.memory ?? 0);
    // A small will at most doubles what a session takes, and must not keep a client from its queue.
    const isSmall = resumed !== undefined && memoryOf("", message) <= 2 * SESSION_MEMORY;
    const charged = growth + (replaced === undefined ? minimumsOfSession(this.#parts.memory) : 0);
    const lacksMemory = isSmall ? undefined : refusalOfMemory(this.#parts, growth, charged);
    if (lacksMemory !== undefined) return { reason: lack, text: lacksMemory };
    const size = storageOf(clientId, login, message, resumed === undefined);
    const refusal = log.refusalToGrow(size);
    if (refusal === undefined || (size === 0 && log.hasHeadroom)) return { isAboveLimit: false };
    // Half of the reserve is left for the clients that have a queue to drain.
    const reserve = log.reserveBytes / (resumed !== undefined && resumed.queue.count > 0 ? 1 : 2);
    // A full disk admits only a client that can free the queue of its session.
    const hasSpace = log.isWritable || (replaced !== undefined && log.hasHeadroom);
    const mayExceed = hasSpace && !addsSession && this.#excess - (freed?.excess ?? 0) < reserve;
    if (mayExceed) return { isAboveLimit: true };
    return { reason: log.isWritable ? Reason.quotaExceeded : lack, text: refusal };
  }

  /** Called after a session has begun or ended, or its will has changed. */
  count(session: Session): void {
    const { record: { clientId, login = "", isAboveLimit, isPresent }, will, hasEnded } = session;
    const before = this.#counted.get(session);
    const memory = hasEnded ? 0 : memoryOf(clientId + login, will?.message);
    const excess = hasEnded || isAboveLimit !== true ? 0 : storageOf(clientId, login, will?.message, !isPresent);
    this.#parts.held.sessionBytes += memory - (before?.memory ?? 0);
    this.#excess += excess - (before?.excess ?? 0);
    if (hasEnded) this.#counted.delete(session);
    else this.#counted.set(session, { memory, excess });
  }
}

function memoryOf(texts: string, will: MqttMessage | undefined): number {
  return SESSION_MEMORY + 2 * texts.length + (will === undefined ? 0 : recordSizeOf(will));
}

function storageOf(clientId: string, login: string, will: MqttMessage | undefined, isNew: boolean): number {
  const fields = RECORD_BYTES + clientId.length;
  return (isNew ? RECORD_BYTES + fields + login.length : 0) + (will === undefined ? 0 : fields + recordSizeOf(will));
}
