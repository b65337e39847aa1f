/**
 * The NATS messages between the nodes and the broker. They travel on the routes, in an account that has no users. An
 * address is a subject below its server's id.
 */
import { AtTurnEnd, type Clock } from "../../../ports/clock.ts";
import { byteTextOf } from "../../../protocol/bytes/byte_text.ts";
import { Link, type LinkItem, NOTHING } from "../../../protocol/mqtt/mod.ts";
import type { Millis } from "../../../protocol/units.ts";
import type { Account, Delivery } from "../delivery/mod.ts";
import type { Message } from "../messages/message.ts";
import { NatsSubscription, type Target } from "../subjects/mod.ts";
import { publishRaw, type Sender } from "./raw_messages.ts";

/** The interval of beacons and heartbeats. Timeouts count these, so a pause of this process expires none. */
export const TICK: Millis = 500;
const FRAME_MAX = 256 * 1024;
const PREFIX = "_STAN.mqtt.";

const encoder = new TextEncoder();

export interface ChannelDependencies extends Sender {
  readonly clock: Clock;
  readonly limits: { readonly maxPayload: number };
  readonly serverId: string;
  readonly group: string;
}

/** `from` is the sender's address. The bytes are valid during the call only. */
export type FrameHandler = (bytes: Uint8Array, from: string) => void;

export class NodeChannel implements Target {
  readonly account: Account;
  readonly delivery: Delivery;
  /** Where a broker announces itself to all nodes. */
  readonly beacons: string;
  readonly #deps: ChannelDependencies;
  readonly #handlers = new Map<string, FrameHandler>();
  #lastAddress = 0;

  constructor(deps: ChannelDependencies) {
    this.account = deps.account;
    this.delivery = deps.delivery;
    this.#deps = deps;
    this.beacons = `${PREFIX}broker.${encodeURIComponent(deps.group).replace(/[.*]/g, "_")}`;
    for (const subject of [this.beacons, `${PREFIX}${deps.serverId}.*`]) {
      this.account.add(new NatsSubscription(this, byteTextOf(subject), undefined));
    }
  }

  /** Returns the address, which is a new one by default. */
  listen(handler: FrameHandler, address = `${PREFIX}${this.#deps.serverId}.${++this.#lastAddress}`): string {
    this.#handlers.set(address, handler);
    return address;
  }

  stopListening(address: string): void {
    this.#handlers.delete(address);
  }

  send(to: string, from: string, bytes: Uint8Array): void {
    publishRaw(this, encoder.encode(to), bytes, { reply: from, headers: NOTHING });
  }

  /** Returns one end of a link, which sends at the end of each turn. */
  open<Sent extends LinkItem, Received extends LinkItem>(to: string, from: string): LinkEnd<Sent, Received> {
    const { clock, limits } = this.#deps;
    const link = new Link<Sent, Received>();
    const flush = (isHeartbeat = false) => {
      for (const frame of link.frames(Math.min(FRAME_MAX, limits.maxPayload), isHeartbeat)) this.send(to, from, frame);
    };
    const atTurnEnd = new AtTurnEnd(clock, flush);
    return {
      link,
      heartbeat: () => flush(true),
      send(item) {
        link.send(item);
        atTurnEnd.schedule();
      },
      receive(frame) {
        atTurnEnd.schedule();
        return link.receive(frame);
      },
    };
  }

  deliver(_subscription: NatsSubscription, message: Message): boolean {
    if (message.origin === this) return false;
    const bytes = message.payload.subarray(message.payloadStart, message.payloadEnd);
    this.#handlers.get(message.subjectText)?.(bytes, message.replyText);
    return true;
  }
}

export interface LinkEnd<Sent extends LinkItem, Received extends LinkItem> {
  readonly link: Pick<Link<Sent, Received>, "backlog">;
  heartbeat(): void;
  send(item: Sent): void;
  /** Returns `undefined` if the link has ended. */
  receive(frame: Uint8Array): Received[] | undefined;
}
