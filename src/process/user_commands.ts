/**
 * Sends admin commands for a user of the status page, over that user's NATS connection, so that its permissions apply.
 */
import type { Clock } from "../ports/clock.ts";
import type { MessageBus } from "../ports/message_bus.ts";
import type { Random } from "../ports/random.ts";
import { type AdminCommand, adminSubject, type ReplyHead } from "../protocol/administration.ts";
import { joined } from "../protocol/bytes/bytes.ts";
import { Nuid } from "../protocol/nuid.ts";
import type { Millis } from "../protocol/units.ts";

/** All parts of a server's reply. */
export interface CommandReply {
  readonly what: Readonly<Record<string, unknown>> & Partial<ReplyHead>;
  readonly bytes: Uint8Array;
}

/** Longer than a leader election takes. */
const TIMEOUT: Millis = 8_000;
const AGAIN: Millis = 1_000;
const LINE_END = 0x0a;
const encoder = new TextEncoder();

export class UserCommands {
  readonly #bus: MessageBus;
  readonly #clock: Clock;
  readonly #nuid: Nuid;
  readonly #clusterId: string;
  /** Called when NATS denies this user's publish. */
  #denied = () => {};

  constructor(
    bus: MessageBus,
    clusterId: string,
    { clock, random }: { readonly clock: Clock; readonly random: Random },
  ) {
    this.#bus = bus;
    this.#clusterId = clusterId;
    this.#clock = clock;
    this.#nuid = new Nuid(random);
  }

  get isOpen(): boolean {
    return this.#bus.connected;
  }

  close(): Promise<void> {
    return this.#bus.close();
  }

  /** Receives the connection's error lines. */
  complained(line: string): void {
    if (/permissions violation/i.test(line)) this.#denied();
  }

  /** Returns "denied" for a permission violation, and `undefined` if no server replies. */
  async ask(command: AdminCommand, request: object): Promise<CommandReply | "denied" | undefined> {
    const subject = encoder.encode(adminSubject(this.#clusterId, command));
    const payload = encoder.encode(JSON.stringify(request));
    const end = this.#clock.now() + TIMEOUT;
    while (this.#clock.now() < end) {
      const response = await this.#askOnce(subject, payload);
      if (response !== undefined) return response;
    }
    return undefined;
  }

  async #askOnce(subject: Uint8Array, payload: Uint8Array): Promise<CommandReply | "denied" | undefined> {
    const { promise, resolve } = Promise.withResolvers<CommandReply | "denied" | undefined>();
    const inbox = `_INBOX.${this.#nuid.next()}`;
    const pieces: Uint8Array[] = [];
    const listening = this.#bus.subscribe(inbox, ({ buffer, payloadStart, payloadEnd }) => {
      const part = buffer.slice(payloadStart, payloadEnd);
      const mark = part.indexOf(LINE_END);
      const what = JSON.parse(new TextDecoder().decode(mark < 0 ? part : part.subarray(0, mark)));
      if (what.part !== pieces.length) return;
      pieces.push(mark < 0 ? new Uint8Array(0) : part.subarray(mark + 1));
      if (what.more !== true) resolve({ what, bytes: joined(pieces) });
    });
    this.#denied = () => resolve("denied");
    const cancel = this.#clock.wakeAt(this.#clock.now() + AGAIN, () => pieces.length === 0 && resolve(undefined));
    const giveUp = this.#clock.wakeAt(this.#clock.now() + TIMEOUT, () => resolve(undefined));
    this.#bus.publishRequest(subject, encoder.encode(inbox), payload);
    try {
      return await promise;
    } finally {
      cancel();
      giveUp();
      listening.unsubscribe();
    }
  }
}
