/** The topics below `$SYS/broker` of one account, with Mosquitto's names. They are never stored, and never reach NATS. */
import { type MqttMessage, natsPatternsOf, NOTHING } from "../../protocol/mqtt/mod.ts";
import { matches } from "../../protocol/subjects/subjects.ts";
import type { Millis } from "../../protocol/units.ts";
import type { AccountParts } from "./account_parts.ts";
import type { Peer, Session, Subscription } from "./session.ts";
import { recipientOf } from "./subscriptions.ts";

/** The default of Mosquitto's `sys_interval`. */
const INTERVAL: Millis = 10_000;
const encoder = new TextEncoder();

export class Statistics {
  readonly #parts: AccountParts;
  readonly #sessions: ReadonlyMap<string, Session>;
  /** By subject. */
  #published = new Map<string, string>();
  #dueAt: Millis;

  constructor(parts: AccountParts, sessions: ReadonlyMap<string, Session>) {
    this.#parts = parts;
    this.#sessions = sessions;
    this.#dueAt = parts.clock.now() + INTERVAL;
  }

  /** Sends a new subscription the present values, like retained messages. */
  sendTo(peer: Peer, subscription: Subscription): void {
    if (!subscription.pattern.startsWith("$SYS.")) return;
    const patterns = natsPatternsOf(subscription.pattern);
    for (const [subject, value] of this.#values()) {
      if (!patterns.some((pattern) => matches(pattern, subject))) continue;
      const message = messageOf(subject, value);
      const recipient = { ...recipientOf(subscription, message), retain: true };
      this.#parts.log.after(() => peer.session && this.#parts.router.cast(message, [recipient]));
    }
  }

  /** Called about once a second. Publishes the values that have changed. */
  maintain(): void {
    const { clock, router, subscriptions, log } = this.#parts;
    if (clock.now() < this.#dueAt) return;
    this.#dueAt = clock.now() + INTERVAL;
    const [previous, values] = [this.#published, this.#published = this.#values()];
    log.after(() => {
      for (const [subject, value] of values) {
        const message = messageOf(subject, value);
        if (previous.get(subject) !== value) router.cast(message, subscriptions.recipientsOf(message, undefined));
      }
    });
  }

  #values(): Map<string, string> {
    const { clock, traffic, subscriptions, retained, server, log } = this.#parts;
    let [connected, queued] = [0, 0];
    for (const { peer, queue } of this.#sessions.values()) {
      connected += Number(peer !== undefined);
      queued += queue.count;
    }
    const total = this.#sessions.size;
    traffic.mostSessions = Math.max(traffic.mostSessions, total);
    const values = {
      "version": `nats-streaming-deno version ${server.release}`,
      "uptime": `${Math.floor((clock.now() - server.startedAt) / 1_000)} seconds`,
      "clients.total": total,
      "clients.connected": connected,
      "clients.active": connected,
      "clients.disconnected": total - connected,
      "clients.inactive": total - connected,
      "clients.maximum": traffic.mostSessions,
      "clients.expired": traffic.expired,
      "subscriptions.count": subscriptions.count,
      "shared_subscriptions.count": subscriptions.sharedCount,
      "retained/20messages.count": retained.count,
      "messages.stored": queued + retained.count,
      "store.messages.count": queued + retained.count,
      "store.messages.bytes": log.storedBytes,
      "messages.received": traffic.received,
      "messages.sent": traffic.sent,
      "publish.messages.received": traffic.received,
      "publish.messages.sent": traffic.sent,
      "publish.messages.dropped": traffic.missed,
      "publish.bytes.received": traffic.receivedBytes,
      "publish.bytes.sent": traffic.sentBytes,
      "bytes.received": traffic.receivedBytes,
      "bytes.sent": traffic.sentBytes,
    };
    return new Map(Object.entries(values).map(([name, value]) => [`$SYS.broker.${name}`, String(value)]));
  }
}

function messageOf(subject: string, value: string): MqttMessage {
  return { subject, payload: encoder.encode(value), properties: NOTHING, qos: 0, retain: true, lifetime: undefined };
}
