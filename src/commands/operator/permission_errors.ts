/** Detects permission violations. NATS does not reply to a denied request; it sends an error on the connection. */
import { type Log, silentLog } from "../../ports/log.ts";
import type { BusReply, MessageBus } from "../../ports/message_bus.ts";
import type { Millis } from "../../protocol/units.ts";
import { CommandFailed } from "../command.ts";

const DENIAL = /permissions violation for (publish|subscription) to "([^"]+)"/i;

/** A retry cannot succeed. */
export class NotPermitted extends CommandFailed {}

export class PermissionErrors {
  /** The first violation. */
  denial: CommandFailed | undefined;
  /** Called for each violation, with its subject. */
  denied: (denial: CommandFailed, subject: string) => void = () => {};

  /** The log to give the connection. */
  readonly log: Log = { ...silentLog, error: (line) => this.#add(line) };

  #add(line: string): void {
    const [, what, subject] = DENIAL.exec(line) ?? [];
    if (subject === undefined) return;
    const needed = what!.toLowerCase() === "publish"
      ? `publish to ${subject}`
      : `subscribe to ${subject.replace(/^_INBOX\..*/, "_INBOX.>")}`;
    const denial = new NotPermitted(`this NATS user needs the permission to ${needed}`);
    this.denial ??= denial;
    this.denied(denial, subject);
  }
}

/** Sends requests that fail immediately if NATS denies them. */
export class PermittedRequests {
  readonly #bus: MessageBus;
  /** Maps the reject function of each request in flight to its subject. */
  readonly #inFlight = new Map<(denied: CommandFailed) => void, string>();

  constructor(bus: MessageBus, denials: PermissionErrors) {
    this.#bus = bus;
    denials.denied = (denial, denied) => {
      const isForAll = denied.startsWith("_INBOX.");
      for (const [end, subject] of this.#inFlight) if (isForAll || subject === denied) end(denial);
    };
  }

  /** Rejects with CommandFailed if the request is denied. */
  async send(subject: string, payload: Uint8Array, timeout: Millis): Promise<BusReply> {
    const { promise: denial, reject } = Promise.withResolvers<never>();
    this.#inFlight.set(reject, subject);
    try {
      return await Promise.race([this.#bus.request(subject, payload, timeout), denial]);
    } finally {
      this.#inFlight.delete(reject);
    }
  }
}
