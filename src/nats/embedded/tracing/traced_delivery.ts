/**
 * Delivers a traced message within one account, and records its recipients. Of another account, the report shows only the
 * import that leads there, unless that account allows more.
 */
import type { ByteText } from "../../../protocol/bytes/byte_text.ts";
import type { Random } from "../../../ports/random.ts";
import { assert } from "../../../protocol/assert.ts";
import { utf8 } from "../../wire/frames.ts";
import { BusSubscription } from "../bus/bus_subscription.ts";
import { Client } from "../clients/mod.ts";
import {
  type Account,
  type Carrier,
  type Crossing,
  Delivery,
  type Interested,
  type ServerLink,
  type ServiceCrossing,
  type Trace,
} from "../delivery/mod.ts";
import { ServiceImport, StreamImporter } from "../imports/mod.ts";
import type { Message } from "../messages/message.ts";
import { Session } from "../sessions/mod.ts";
import type { NatsSubscription } from "../subjects/mod.ts";
import { untraced, withTraceHeaders } from "../messages/trace_headers.ts";
import { Kind, type TracedEnd, type TraceReport } from "./trace_report.ts";

/** The errors of egress events. Tools compare them with nats-server's. */
const EgressError = {
  noEcho: "Not delivered because of no echo",
  closed: "Not delivered because client is closed",
  subscribeDenied: "Not delivered because subscription denies this subject",
  publishDenied: "Not delivered because publish denied for this subject",
  notSent: "Not delivered because the connection does not take the message",
  onlyUntraced: "Not delivered because remote does not support message tracing",
  untraced: "Message delivered but remote does not support message tracing so no trace event generated from there",
} as const;

export interface DeliveryHost {
  readonly random: Random;
  readonly delivery: Delivery;
}

export interface TracedPlace {
  readonly account: Account;
  /** The subject in this account that reaches the tracer. Without one, other servers must not trace the message. */
  readonly destination: ByteText | undefined;
  /** The subscription that a stream import has matched in the exporting account. */
  readonly shadow?: NatsSubscription;
}

export class TracedDelivery extends Delivery implements Trace, Carrier {
  readonly isOnly: boolean;
  readonly #host: DeliveryHost;
  readonly #report: TraceReport;
  readonly #place: TracedPlace;

  constructor(host: DeliveryHost, report: TraceReport, place: TracedPlace) {
    super(host.random);
    this.guard = host.delivery.guard;
    this.isOnly = report.request.isOnly;
    this.#host = host;
    this.#report = report;
    this.#place = place;
  }

  override hand(subscription: NatsSubscription, message: Message): boolean {
    const { target } = subscription;
    if (target instanceof Client) return this.#toClient(target, subscription, message);
    if (target instanceof ServiceImport || target instanceof StreamImporter) {
      return target.deliver(subscription, message, this);
    }
    const stream = subscription instanceof BusSubscription ? subscription.stream?.() : undefined;
    if (stream !== undefined) this.#report.add({ type: "js", stream: utf8(stream), subject: message.subjectText });
    // The trace ends at a stream, at the server's own services, and at a reply to another account.
    return this.isOnly || target.deliver(subscription, untraced(message));
  }

  override pass(link: ServerLink, account: string, message: Message, queues: readonly string[]): boolean {
    const { destination } = this.#place;
    const acc = link.relation === "member" ? undefined : this.#foreignAccount;
    const add = (result: { hop: string } | { error: string }, isSent: boolean): boolean => {
      this.#report.add({ type: "eg", ...endOfLink(link), acc, ...result });
      return isSent;
    };
    if (!link.permits(message)) return add({ error: EgressError.publishDenied }, false);
    if (link.traces === true && destination !== undefined) {
      const hop = this.#report.nextHop;
      // A `traceparent` stays without a destination: the account may have another one on that server.
      const isNamed = this.#report.request.destination !== undefined || this.#foreignAccount !== undefined;
      const traced = withTraceHeaders(message, isNamed ? destination : undefined, hop);
      // If the hop header makes the message too large, it goes on without.
      if (link.send(account, traced, queues, true)) return add({ hop }, true);
    }
    if (this.isOnly) return add({ error: EgressError.onlyUntraced }, true);
    const isSent = link.send(account, message, queues);
    return add({ error: isSent ? EgressError.untraced : EgressError.notSent }, isSent);
  }

  enterService(crossing: ServiceCrossing, interested: Interested, request: Message): boolean {
    const { account, allowsTrace, from, to } = crossing;
    this.#report.add({ type: "si", acc: utf8(account.name), from, to: allowsTrace ? request.subjectText : to });
    if (!allowsTrace) return this.isOnly || this.#host.delivery.fromClient(account.name, interested, untraced(request));
    const destination = this.#place.destination && crossing.returnPath(this.#place.destination);
    const inside = new TracedDelivery(this.#host, this.#report, { account, destination });
    const readdressed = destination === undefined
      ? untraced(request)
      : withTraceHeaders(request, destination, undefined);
    return inside.fromClient(account.name, interested, readdressed);
  }

  enterStream({ account, allowsTrace }: Crossing, shadow: NatsSubscription, imported: Message): Carrier {
    this.#report.add({ type: "se", acc: utf8(account.name), to: imported.subjectText });
    // The exporter has no subject of its own in the importing account, so servers beyond that account cannot report.
    if (allowsTrace) return new TracedDelivery(this.#host, this.#report, { account, destination: undefined, shadow });
    return {
      hand: (subscription, message) => this.isOnly || subscription.target.deliver(subscription, untraced(message)),
      pass: (link, name, message, queues) => this.isOnly || link.send(name, message, queues),
    };
  }

  #toClient(client: Client, subscription: NatsSubscription, message: Message): boolean {
    const refusal = refusalOf(client, subscription, message);
    const isTaken = refusal === undefined && (this.isOnly || client.deliver(subscription, message));
    const { subject: sub, queue } = this.#place.shadow ?? subscription;
    const error = isTaken ? undefined : refusal ?? EgressError.closed;
    this.#report.add({ type: "eg", ...endOfClient(client), acc: this.#foreignAccount, sub, queue, error });
    return isTaken;
  }

  /** The name of this account, unless it is the report's. */
  get #foreignAccount(): string | undefined {
    const { account } = this.#place;
    return account === this.#report.account ? undefined : utf8(account.name);
  }
}

/** Returns why a client would decline a message. */
function refusalOf(client: Client, subscription: NatsSubscription, message: Message): string | undefined {
  if (client.closed) return EgressError.closed;
  if (!client.request.echo && message.origin === client) return EgressError.noEcho;
  return client.permissions?.mayReceive(subscription, message) === false ? EgressError.subscribeDenied : undefined;
}

export function endOfClient({ id, request }: { id: number; request: { readonly name: string } }): TracedEnd {
  return { kind: Kind.client, cid: id, name: utf8(request.name) || undefined };
}

export function endOfLink(link: ServerLink): TracedEnd {
  const kind = link.relation === "member" ? Kind.route : Kind.leaf;
  assert(link instanceof Session && "remoteName" in link, "a link is a route or a leaf connection");
  return { kind, cid: link.id, name: utf8(String(link.remoteName)) || undefined };
}
