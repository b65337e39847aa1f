/**
 * Message tracing, as in nats-server 2.11: headers name a subject for the report, and may suppress the delivery of the
 * message itself. Strings have one character per byte.
 */
import type { ByteText } from "../../../protocol/byte_text.ts";
import { textOf, utf8 } from "../../wire/frames.ts";
import { type Account, Delivery, type Interested, type ServerLink } from "../delivery/mod.ts";
import type { Message } from "../message.ts";
import type { Random } from "../../../ports/random.ts";
import { type NatsSubscription, validSubject } from "../subjects/mod.ts";
import { textMessage } from "../text_message.ts";

/** The numbers of connection kinds in a report. */
const Kind = { client: 0, member: 1, leaf: 4 } as const;
/** The errors reported for a hop to another server. This server does not trace forwarded messages. */
const UNTRACED = {
  only: "Not delivered because remote does not support message tracing",
  delivered: "Message delivered but remote does not support message tracing so no trace event generated from there",
} as const;

/** The trace that a publisher requests. */
export interface TraceRequest {
  /** The subject for the report; empty for none. */
  readonly destination: ByteText;
  /** Whether the delivery is suppressed. */
  readonly isOnly: boolean;
  readonly headers: Readonly<Record<string, readonly string[]>>;
}

/** A client or another server, as a report names it. */
export interface TracedEnd {
  readonly id: number;
  readonly name: string;
}

/** Returns the trace that the headers request, if any. */
export function traceRequestOf({ payload, payloadStart, headerSize }: Message): TraceRequest | undefined {
  const block = textOf(payload, payloadStart, payloadStart + headerSize);
  if (!block.includes("Nats-Trace-")) return undefined;
  const headers = new Map<string, string[]>();
  for (const line of block.split("\r\n").slice(1)) {
    const colon = line.indexOf(":");
    const value = line.slice(colon + 1).trim();
    if (colon <= 0 || value === "") continue;
    const name = line.slice(0, colon);
    headers.set(name, [...headers.get(name) ?? [], value]);
  }
  const destination = (headers.get("Nats-Trace-Dest")?.[0] ?? "") as ByteText;
  const isOnly = /^(1|true|on)$/i.test(headers.get("Nats-Trace-Only")?.[0] ?? "");
  if (destination === "" && !isOnly) return undefined;
  return { destination, isOnly, headers: Object.fromEntries(headers) };
}

export interface TraceDependencies {
  readonly order: TraceRequest;
  readonly random: Random;
  /** Returns the time in ISO 8601. */
  now(): string;
  /** Describes a subscriber for the report. Returns `undefined` for the server's own subscriptions. */
  endOf(target: object): TracedEnd | undefined;
}

/** Delivers one message and records its recipients. */
export class TracedDelivery extends Delivery {
  readonly #deps: TraceDependencies;
  readonly #events: object[] = [];

  constructor(deps: TraceDependencies) {
    super(deps.random);
    this.#deps = deps;
  }

  /** Delivers the message, and returns the report if the destination is a valid subject. `server` is JSON. */
  trace(
    from: TracedEnd,
    account: Account,
    interested: Interested,
    message: Message,
    server: string,
  ): { readonly delivered: boolean; readonly report?: Message } {
    const { order, now } = this.#deps;
    const [acc, subj] = [utf8(account.name), message.subjectText];
    this.#events.push({ type: "in", ts: now(), kind: Kind.client, ...shown(from), acc, subj });
    const delivered = this.fromClient(account.name, interested, message);
    if (!validSubject(order.destination)) return { delivered };
    const request = JSON.stringify({ header: order.headers, msgsize: message.size });
    const text = `{"server":${utf8(server)},"request":${request},"events":${JSON.stringify(this.#events)}}`;
    return { delivered, report: textMessage(order.destination, text as ByteText) };
  }

  protected override hand(subscription: NatsSubscription, message: Message): boolean {
    const { order, endOf, now } = this.#deps;
    const end = endOf(subscription.target);
    const taken = order.isOnly || super.hand(subscription, message);
    if (taken && end !== undefined) {
      const { subject: sub, queue } = subscription;
      this.#events.push({ type: "eg", ts: now(), kind: Kind.client, ...shown(end), sub, queue });
    }
    return taken;
  }

  protected override pass(link: ServerLink, account: string, message: Message, queues: readonly string[]): boolean {
    const { order, endOf, now } = this.#deps;
    const sent = !order.isOnly && super.pass(link, account, message, queues);
    if (!sent && !order.isOnly) return false;
    const kind = link.relation === "member" ? Kind.member : Kind.leaf;
    const error = order.isOnly ? UNTRACED.only : UNTRACED.delivered;
    this.#events.push({ type: "eg", ts: now(), kind, ...shown(endOf(link) ?? { id: 0, name: "" }), error });
    return true;
  }
}

function shown({ id, name }: TracedEnd): { cid: number; name?: string } {
  return { cid: id, ...name === "" ? {} : { name: utf8(name) } };
}
