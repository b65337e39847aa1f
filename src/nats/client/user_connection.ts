/** A connection on behalf of a person. Each publish and subscription reports whether NATS has permitted it. */
import { messageOf } from "../../protocol/errors.ts";
import { type UserMessage, UserRefused } from "../../protocol/user_messages.ts";
import { headers, type Msg, type MsgHdrs, type NatsConnection } from "./library.ts";

/** Characters. In UTF-8 they fit into the default `max_control_line`. */
const SUBJECT_MAX = 1_024;
const SUBJECT = /^[^\s\p{Cc}.]+(\.[^\s\p{Cc}.]+)*$/u;

/** `read` copies the message, with at most `most` bytes of its payload. A message that is not read costs no copy. */
type Receiver = (read: (most?: number) => UserMessage) => void;

/** The methods reject with UserRefused. */
export class UserConnection {
  readonly #client: NatsConnection;
  #previous: Promise<unknown> = Promise.resolve();
  /** The server's first error since the current step began. */
  #error: Error | undefined;
  #interrupt = () => {};

  constructor(client: NatsConnection) {
    this.#client = client;
    void this.#watch();
  }

  get isOpen(): boolean {
    return !this.#client.isClosed();
  }

  /** The connection's `cid` on its server. */
  get id(): number {
    return this.#client.info?.client_id ?? 0;
  }

  get maxPayload(): number {
    return this.#client.info?.max_payload ?? 1;
  }

  close(): Promise<void> {
    this.#interrupt();
    return this.#client.close();
  }

  publish({ subject, reply, headers: lines, data }: UserMessage): Promise<void> {
    return this.#confirmed(subject, () => {
      this.#client.publish(subject, data, { ...reply && { reply }, ...lines.length > 0 && { headers: parsed(lines) } });
    });
  }

  /** Returns a function that unsubscribes. `onRevoked` is called if the server ends the subscription. The server sends at most `max` messages. */
  async subscribe(
    subject: string,
    receive: Receiver,
    onRevoked: (reason: string) => void,
    max?: number,
  ): Promise<() => void> {
    let unsubscribe = () => {};
    await this.#confirmed(subject, () => {
      if (/(^|\.)>\./.test(subject)) throw new Error(`">" must be the last token of ${JSON.stringify(subject)}`);
      const subscription = this.#client.subscribe(subject, {
        ...max !== undefined && { max },
        callback: (error, message) => error ? onRevoked(error.message) : receive((most) => copyOf(message, most)),
      });
      unsubscribe = () => subscription.unsubscribe();
    }).catch((error) => {
      unsubscribe();
      throw error;
    });
    return unsubscribe;
  }

  /** A server's error does not identify its cause, so one step runs at a time. */
  #confirmed(subject: string, send: () => void): Promise<void> {
    const done = this.#previous.then(async () => {
      this.#error = undefined;
      try {
        if (subject.length > SUBJECT_MAX || !SUBJECT.test(subject)) {
          throw new Error(
            `${JSON.stringify(subject.slice(0, 80))} is no subject: use words between dots, without spaces`,
          );
        }
        send();
      } catch (cause) {
        throw new UserRefused(this.isOpen ? "invalid" : "closed", messageOf(cause), { cause });
      }
      await this.#verdict();
    });
    this.#previous = done.catch(() => {});
    return done;
  }

  async #verdict(): Promise<void> {
    const isConfirmed = await new Promise<boolean>((resolve) => {
      this.#interrupt = () => resolve(false);
      // The library reports an error asynchronously, possibly after the first PONG.
      this.#client.flush().then(() => this.#client.flush()).then(() => resolve(true), this.#interrupt);
    });
    if (!isConfirmed) throw new UserRefused("closed", "the connection to NATS has ended: sign in again");
    if (this.#error === undefined) return;
    const { message } = this.#error;
    throw new UserRefused(/permissions violation/i.test(message) ? "denied" : "invalid", message);
  }

  /** A connection that the server has ended, as it does for a removed user, is not restored. */
  async #watch(): Promise<void> {
    for await (const status of this.#client.status()) {
      if (status.type === "error") this.#error ??= status.error;
      else if (status.type === "disconnect") await this.close();
    }
    this.#interrupt();
  }
}

/** The library refuses line ends in names and values. */
function parsed(lines: readonly string[]): MsgHdrs {
  const all = headers();
  for (const line of lines) {
    const colon = line.indexOf(":");
    if (colon < 1) throw new Error(`the header ${JSON.stringify(line)} must have the form "Name: value"`);
    all.append(line.slice(0, colon), line.slice(colon + 1));
  }
  return all;
}

function copyOf(message: Msg, most = Infinity): UserMessage {
  const { subject, reply, data } = message;
  const copy = { subject, reply: reply || undefined, data: new Uint8Array(data.subarray(0, most)), size: data.length };
  try {
    const { headers: all } = message;
    const lines = [...all ?? []].flatMap(([name, values]) => values.map((value) => `${name}: ${value}`));
    const status = all?.code ? [`Status: ${all.status}`] : [];
    return { ...copy, headers: [...status, ...lines], noResponders: all?.code === 503 && data.length === 0 };
  } catch (error) {
    // Any publisher can send headers that the library does not parse.
    return { ...copy, headers: [`(malformed headers: ${messageOf(error)})`] };
  }
}
