/** The status page's live subscriptions. What does not fit into a buffer between two polls is dropped and counted. */
import type { UserConnection } from "../compose/mod.ts";
import type { Cancel, Clock } from "../ports/clock.ts";
import { isHiddenFrom, isReservedSubject, topicOfSubject } from "../protocol/mqtt/mod.ts";
import { MQTT_PUBLISH_PREFIX } from "../protocol/mqtt_names.ts";
import type { Millis } from "../protocol/units.ts";
import { type UserMessage, UserRefused } from "../protocol/user_messages.ts";
import { receivedJson } from "./page_requests.ts";

const WATCHES_MAX = 16;
const PER_SESSION_MAX = 4;
const MESSAGES_MAX = 100;
const BYTES_MAX = 128 * 1024;
const PAYLOAD_MAX = 32 * 1024;
const HEADERS_MAX = 8 * 1024;
/** A browser runs the timers of a hidden tab once a minute. */
const UNPOLLED_MAX: Millis = 75_000;

type Owner = Pick<UserConnection, "subscribe" | "isOpen">;
/** Copies a message with up to `most` bytes of its payload. */
type Read = (most: number) => UserMessage;

interface Watch {
  readonly owner: Owner;
  readonly subscriptions: Cancel[];
  messages: object[];
  bytes: number;
  dropped: number;
  revoked?: string;
  cancelExpiry?: Cancel;
}

export class PageWatches {
  readonly #clock: Clock;
  readonly #watches = new Map<unknown, Watch>();
  #lastId = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns the new watch's ID. With `isMqtt` it gets what an MQTT subscriber would. Rejects with UserRefused. */
  async begin(owner: Owner, subjects: readonly string[], isMqtt = false): Promise<number> {
    for (const [id, watch] of this.#watches) if (!watch.owner.isOpen) this.end(watch.owner, id);
    const own = [...this.#watches.values()].filter((watch) => watch.owner === owner);
    if (own.length >= PER_SESSION_MAX || this.#watches.size >= WATCHES_MAX) {
      throw new UserRefused(
        "limit",
        `a session may have ${PER_SESSION_MAX} watches, and a server ${WATCHES_MAX}: stop one`,
      );
    }
    const id = ++this.#lastId;
    const watch: Watch = { owner, subscriptions: [], messages: [], bytes: 0, dropped: 0 };
    this.#watches.set(id, watch);
    try {
      for (const subject of subjects) {
        const receive = (read: Read) => {
          if (!isMqtt || reachesMqtt(subject, read(0).subject)) this.#keep(watch, read);
        };
        watch.subscriptions.push(await owner.subscribe(subject, receive, (reason) => watch.revoked = reason));
        if (isMqtt) await this.#addQueued(watch, subject);
      }
      this.#renew(owner, id);
    } catch (error) {
      this.#remove(id, watch);
      throw error;
    }
    return id;
  }

  /** Returns what has arrived since the last call. Throws UserRefused. */
  take(owner: Owner, id: unknown): { readonly messages: readonly object[]; readonly dropped: number } {
    const watch = this.#renew(owner, id);
    const { messages, dropped, revoked } = watch;
    if (revoked !== undefined) {
      this.#remove(id, watch);
      throw new UserRefused("denied", revoked);
    }
    Object.assign(watch, { messages: [], bytes: 0, dropped: 0 });
    return { messages, dropped };
  }

  end(owner: Owner, id: unknown): void {
    const watch = this.#watches.get(id);
    if (watch?.owner === owner) this.#remove(id, watch);
  }

  close(): void {
    for (const [id, watch] of this.#watches) this.#remove(id, watch);
  }

  /** A NATS client's publish with QoS 1 is a request on another subject. A user who is denied that watches without it. */
  async #addQueued(watch: Watch, pattern: string): Promise<void> {
    const receive = (read: Read) => {
      const subject = read(0).subject.slice(MQTT_PUBLISH_PREFIX.length);
      if (!reachesMqtt(pattern, subject)) return;
      this.#keep(watch, (most) => {
        const { reply: _, ...message } = read(most);
        return { ...message, subject };
      });
    };
    try {
      watch.subscriptions.push(await watch.owner.subscribe(MQTT_PUBLISH_PREFIX + pattern, receive, () => {}));
    } catch (error) {
      if (!(error instanceof UserRefused && error.code === "denied")) throw error;
    }
  }

  #renew(owner: Owner, id: unknown): Watch {
    const watch = this.#watches.get(id);
    if (watch?.owner !== owner) throw new UserRefused("invalid", "the watch has ended: start it again");
    watch.cancelExpiry?.();
    watch.cancelExpiry = this.#clock.wakeAt(this.#clock.now() + UNPOLLED_MAX, () => this.#remove(id, watch));
    return watch;
  }

  #remove(id: unknown, watch: Watch): void {
    this.#watches.delete(id);
    watch.cancelExpiry?.();
    for (const unsubscribe of watch.subscriptions.splice(0)) unsubscribe();
  }

  #keep(watch: Watch, read: Read): void {
    if (watch.messages.length >= MESSAGES_MAX || watch.bytes >= BYTES_MAX) return void watch.dropped++;
    const message = read(PAYLOAD_MAX);
    let length = 0;
    const headers = message.headers.filter((line) => (length += line.length) <= HEADERS_MAX);
    if (length > HEADERS_MAX) headers.push("…");
    watch.bytes += message.subject.length + length + message.data.length;
    const time = new Date(Number(this.#clock.wall() / 1_000_000n)).toISOString();
    watch.messages.push({ ...receivedJson({ ...message, headers }), time });
  }
}

function reachesMqtt(pattern: string, subject: string): boolean {
  return !isHiddenFrom(pattern, subject) && !isReservedSubject(subject) && topicOfSubject(subject) !== undefined;
}
