/** Two JetStream domains on one in-memory network, joined the way a leaf connection joins them. */
import type { Clock } from "../../../src/ports/clock.ts";
import { type MemoryBus, MemoryNet } from "../../support/virtual/memory_bus.ts";

type Parcel = Parameters<MemoryNet["route"]>[1];

/** Replies, deliveries to inboxes and flow control cross the link. So does the API of a named domain. */
const CROSSING = /^(_INBOX|\$JS\.FC)\./;
const DOMAIN_API = /^\$JS\.(edge|hub)\.API\./;

/** A bus is named `<site>/<process>/<role>`. */
export function siteOf(bus: string): string {
  return bus.slice(0, bus.indexOf("/"));
}

export function processOf(bus: string): string {
  return bus.slice(0, bus.lastIndexOf("/"));
}

export class SiteNet extends MemoryNet {
  /** Returns whether a fault separates two buses. */
  isCut: (from: string, to: string) => boolean = () => false;
  /** Called for each message with an ack subject that a server sends to at least one subscriber. */
  readonly deliveryTaps: ((from: string, to: string, ackSubject: string) => void)[] = [];
  /** The only site that the message being routed may reach. */
  #scope: string | undefined;

  constructor(clock: Clock) {
    super(clock);
    this.reaches = (from, to) => (this.#scope ?? siteOf(to)) === siteOf(to) && !this.isCut(from, to);
  }

  override route(from: MemoryBus, parcel: Parcel, to = parcel.subject): boolean {
    const domain = DOMAIN_API.exec(to)?.[1];
    const subject = domain === undefined ? to : to.replace(DOMAIN_API, "$$JS.API.");
    this.#scope = domain ?? (CROSSING.test(to) ? undefined : siteOf(from.name));
    const isHeard = super.route(from, domain === undefined ? parcel : { ...parcel, subject }, subject);
    this.#scope = undefined;
    if (isHeard && parcel.reply.startsWith("$JS.ACK.")) {
      for (const tap of this.deliveryTaps) tap(from.name, to, parcel.reply);
    }
    return isHeard;
  }
}
