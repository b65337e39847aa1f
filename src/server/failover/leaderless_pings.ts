/**
 * Replies to the pings of registered STAN clients while this node knows no leader. A client that misses a few replies closes
 * for good, although the next leader would continue its session.
 */
import type { BusSubscription, Inbound, MessageBus } from "../../ports/message_bus.ts";
import { Ping } from "../../protocol/messages/client_messages.ts";
import type { Millis } from "../../protocol/units.ts";
import { admitPing, type Machine } from "../../streaming/mod.ts";
import { decoded, replyTo } from "../publish/mod.ts";

/** Enough for a host to reboot. After that, the application of a node that is cut off should try another one. */
const OUTAGE_MAX: Millis = 120_000;
const EMPTY = new Uint8Array(0);

export class LeaderlessPings {
  readonly #bus: MessageBus;
  readonly #machine: Machine;
  readonly #subject: string;
  #subscription: BusSubscription | undefined;
  #outageSince: Millis | undefined;

  constructor(bus: MessageBus, machine: Machine, subject: string) {
    this.#bus = bus;
    this.#machine = machine;
    this.#subject = subject;
  }

  /** Called about once per second. */
  maintain(hasLeader: boolean, now: Millis): void {
    this.#outageSince = hasLeader ? undefined : this.#outageSince ?? now;
    if (this.#outageSince === undefined || now - this.#outageSince >= OUTAGE_MAX) this.stop();
    else this.#subscription ??= this.#bus.subscribe(this.#subject, (message) => this.#reply(message));
  }

  stop(): void {
    this.#subscription?.unsubscribe();
    this.#subscription = undefined;
  }

  /** Only a leader may say that a client is unknown, because this node's state may be old. */
  #reply(message: Inbound): void {
    const [reply, ping] = [replyTo(message), decoded(Ping, message)];
    if (reply && ping && admitPing(this.#machine.state, ping).kind === "known") this.#bus.publish(reply, EMPTY);
  }
}
