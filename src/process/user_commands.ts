/** Everything that the status page does for a user goes over that user's NATS connection, so its permissions apply. */
import type { System, UserConnection } from "../compose/mod.ts";
import type { Clock } from "../ports/clock.ts";
import { type AdminCommand, adminSubject, type ReplyHead } from "../protocol/administration.ts";
import { joined } from "../protocol/bytes/bytes.ts";
import { Nuid } from "../protocol/nuid.ts";
import type { Millis } from "../protocol/units.ts";
import type { UserMessage } from "../protocol/user_messages.ts";
import { objectIn } from "./page_requests.ts";

/** All parts of a server's reply. */
export interface CommandReply {
  readonly what: Readonly<Record<string, unknown>> & Partial<ReplyHead>;
  readonly bytes: Uint8Array;
}

/** Longer than a leader election takes. */
const TIMEOUT: Millis = 8_000;
const AGAIN: Millis = 1_000;
/** No further reply to a request is kept after this many bytes. */
const REPLY_BYTES_MAX = 4 * 1024 * 1024;
/**
 * A request gets only as many replies as fit into this share of the memory at the largest size. NATS enforces the number,
 * because a reply is copied several times before its size counts here. Each server replies once to a ping.
 */
const REPLY_SHARE = 1 / 64, PING = "$SYS.REQ.SERVER.PING";
const LINE_END = 0x0a;

/** The methods reject with UserRefused. */
export class UserCommands {
  readonly connection: UserConnection;
  readonly #clock: Clock;
  readonly #nuid: Nuid;
  readonly #memoryLimit: number;
  readonly #clusterId: string;

  constructor(
    connection: UserConnection,
    clusterId: string,
    { clock, random, usage }: Pick<System, "clock" | "random" | "usage">,
  ) {
    this.connection = connection;
    this.#clusterId = clusterId;
    this.#clock = clock;
    this.#memoryLimit = usage?.().memoryLimit || Infinity;
    this.#nuid = new Nuid(random);
  }

  get isOpen(): boolean {
    return this.connection.isOpen;
  }

  close(): Promise<void> {
    return this.connection.close();
  }

  /** Sends a request once, and returns up to `wanted` replies. */
  async request(message: UserMessage, wanted: number): Promise<UserMessage[]> {
    const fitting = Math.max(1, Math.floor(REPLY_SHARE * this.#memoryLimit / this.connection.maxPayload));
    const most = message.subject.startsWith(PING) ? wanted : Math.min(wanted, fitting);
    const replies: UserMessage[] = [];
    const take = (reply: UserMessage) => replies.push(reply) >= most || reply.noResponders === true;
    await this.#exchange(message, TIMEOUT, AGAIN, take, most);
    return replies;
  }

  /** Repeats an admin command until a server replies. Returns `undefined` if none does. */
  async ask(command: AdminCommand, request: object): Promise<CommandReply | undefined> {
    const subject = adminSubject(this.#clusterId, command);
    const message = { subject, headers: [], data: new TextEncoder().encode(JSON.stringify(request)) };
    const end = this.#clock.now() + TIMEOUT;
    let reply: CommandReply | undefined;
    while (reply === undefined && this.#clock.now() < end) {
      const pieces: Uint8Array[] = [];
      await this.#exchange(message, AGAIN, TIMEOUT, ({ data }) => {
        const mark = data.indexOf(LINE_END);
        const what = objectIn(new TextDecoder().decode(mark < 0 ? data : data.subarray(0, mark)));
        if (what?.part !== pieces.length) return false;
        pieces.push(mark < 0 ? new Uint8Array(0) : data.subarray(mark + 1));
        if (what.more !== true) reply = { what, bytes: joined(pieces) };
        return reply !== undefined;
      });
    }
    return reply;
  }

  /** Passes replies to `take` until it returns `true`. Waits `first` for the first reply, and `rest` for all others. */
  async #exchange(
    message: UserMessage,
    first: Millis,
    rest: Millis,
    take: (reply: UserMessage) => boolean,
    most?: number,
  ): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const endAfter = (wait: Millis) => this.#clock.wakeAt(this.#clock.now() + wait, resolve);
    const reply = `_INBOX.${this.#nuid.next()}`;
    let cancel = () => {};
    let bytes = 0;
    let isDone = false;
    // Nothing is sent for a user who may not receive the reply.
    const unsubscribe = await this.connection.subscribe(
      reply,
      (read) => {
        if (isDone) return;
        const received = read();
        if (bytes === 0 && received.data.length > 0) {
          cancel();
          cancel = endAfter(rest);
        }
        bytes += received.data.length;
        isDone = take(received) || bytes > REPLY_BYTES_MAX;
        if (isDone) resolve();
      },
      () => resolve(),
      most,
    );
    try {
      cancel = endAfter(first);
      await this.connection.publish({ ...message, reply });
      await promise;
    } finally {
      cancel();
      unsubscribe();
    }
  }
}
