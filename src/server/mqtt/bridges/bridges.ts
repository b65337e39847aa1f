/**
 * The bridges of one account, from its broker's recovery to its first failure.
 *
 * A bridge is a persistent session whose connection this server dials. The session subscribes to the filters of `out`, so
 * its queue is the bridge's backlog. While the line is up, the bridge is that session's peer, and translates between the
 * broker's events and the remote's packets. It has no durable state besides the session and the positions in its streams.
 *
 * A device publishes a reading, which crosses with QoS 2:
 *
 *     device → broker   PUBLISH   the body, an entry and a completion are committed, and the device gets its ack
 *     bridge → remote   PUBLISH   under the packet identifier that follows from the entry's sequence
 *     remote → bridge   PUBREC    the entry is removed. Until that is committed, a restart repeats the PUBLISH
 *     bridge → remote   PUBREL    until the completion is removed, a restart repeats the PUBREL
 *     remote → bridge   PUBCOMP   the completion and the body are removed
 *
 * A leader change or a failed commit closes the line. The next broker dials again, and MQTT's own resumption of a session
 * does the rest. The session's record always says that it has no connection, so dialing writes nothing.
 */
import { type BridgeStatus, idleStatus } from "../../../ports/mqtt_bridges.ts";
import { type BridgeSettings, sessionNameOf } from "../../../protocol/bridge_settings.ts";
import type { Session } from "../session.ts";
import { removeSubscription } from "../subscription_records.ts";
import { Backlog } from "./backlog.ts";
import { Bridge } from "./bridge.ts";
import type { BridgeBroker } from "./context.ts";
import { sessionFor } from "./local_session.ts";

const NO_SPACE = { cause: "the store has no space for its session", remedy: "Free disk space." };

export class Bridges {
  readonly #broker: BridgeBroker;
  /** By name. */
  readonly #running = new Map<string, Bridge>();
  /** The configured bridges that a full disk keeps from beginning. */
  #waiting: BridgeSettings[] = [];
  /** The sessions of the bridges that are no longer configured, by name. */
  #removed = new Map<string, { readonly session: Session; readonly backlog: Backlog }>();
  #isClosed = false;

  constructor(broker: BridgeBroker) {
    this.#broker = broker;
  }

  get statuses(): BridgeStatus[] {
    const { account } = this.#broker.parts;
    const removed = [...this.#removed].filter(([, { session }]) => !session.hasEnded && session.queue.count > 0);
    return [
      ...this.#running.values().map(({ status }) => status),
      ...this.#waiting.map((settings) => idleStatus(settings, NO_SPACE)),
      ...removed.map(([name, { session: { queue }, backlog }]): BridgeStatus => ({
        ...idleStatus({ name, account }),
        ...{ state: "removed", backlog: queue.count, queuedBytes: queue.bytes, oldestAge: backlog.oldestAge },
      })),
    ];
  }

  /** Brings the sessions and the connections in line with the configuration. Runs as a task of the account. */
  configure(): void {
    const { parts, parts: { host, account }, sessions } = this.#broker;
    if (this.#isClosed) return;
    const wanted = new Map(host.bridges.filter((each) => each.account === account).map((each) => [each.name, each]));
    const earlier = new Map(this.#running);
    for (const [name, bridge] of earlier) {
      if (JSON.stringify(wanted.get(name)) === JSON.stringify(bridge.settings)) continue;
      bridge.close();
      this.#running.delete(name);
    }
    this.#waiting = [];
    for (const [name, settings] of wanted) {
      if (this.#running.has(name)) continue;
      const session = sessionFor(this.#broker, settings);
      if (session === undefined) this.#waiting.push(settings);
      else this.#running.set(name, new Bridge(this.#broker, settings, session));
    }
    const known = this.#removed;
    this.#removed = new Map();
    for (const session of sessions.all.values()) {
      const name = session.record.clientId.slice(sessionNameOf("").length);
      if (session.record.bridge === undefined || wanted.has(name)) continue;
      for (const subscription of [...session.subscriptions.values()]) removeSubscription(parts, subscription);
      this.#removed.set(name, { session, backlog: new Backlog(parts, session.queue) });
      if (!known.has(name) && session.queue.count > 0) this.#reportRemoved(name, session);
    }
  }

  /** Called about once a second. */
  maintain(): void {
    const { parts } = this.#broker;
    if (this.#waiting.length > 0 && parts.log.isWritable) parts.schedule(() => this.configure());
    for (const bridge of this.#running.values()) bridge.maintain();
    for (const { backlog } of this.#removed.values()) backlog.maintain();
  }

  close(): void {
    this.#isClosed = true;
    for (const bridge of this.#running.values()) bridge.close();
  }

  #reportRemoved(name: string, { queue }: Session): void {
    this.#broker.parts.warn(
      `MQTT: bridge ${JSON.stringify(name)} is no longer configured, and keeps ${queue.count} messages: run "doctor"`,
    );
  }
}
