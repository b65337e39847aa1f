/** Decides whether an arriving message is traced, and publishes the report. */
import { type ByteText, NO_BYTES } from "../../../protocol/bytes/byte_text.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { LimitedLog } from "../../../ports/limited_log.ts";
import { isReservedDestination } from "../../../protocol/subjects/reserved_subjects.ts";
import { latin1Bytes, quoted, readable, utf8 } from "../../wire/frames.ts";
import type { Account, Delivery, TracedArrival, TracedPublish } from "../delivery/mod.ts";
import type { Message } from "../messages/message.ts";
import { publishable } from "../subjects/mod.ts";
import { untraced } from "../messages/trace_headers.ts";
import type { TracedClient, Tracer } from "../trace_loader.ts";
import { type TracedEnd, TraceReport } from "./trace_report.ts";
import { type TraceRequest, traceRequestOf } from "./trace_request.ts";
import { type DeliveryHost, endOfClient, endOfLink, TracedDelivery } from "./traced_delivery.ts";

export interface TracerHost extends DeliveryHost {
  readonly clock: Clock;
  readonly violations: LimitedLog;
}

/** A trace that is about to begin. */
interface Ingress {
  readonly request: TraceRequest;
  readonly destination: ByteText;
  readonly account: Account;
  readonly end: TracedEnd;
  /** Before the account's mappings. */
  readonly subject: ByteText;
  readonly size: number;
}

/** nats-server's subjects for gateway replies and Raft. */
const FORBIDDEN = /^(_GR_|\$NRG)\./;
/** It counts as delivered, so that a request gets no status. */
const DROPPED: TracedPublish = { refuse: () => {}, deliver: () => true };

export class MessageTracer implements Tracer {
  readonly #host: TracerHost;
  readonly #describeServer: () => object;

  constructor(host: TracerHost, describeServer: () => object) {
    this.#host = host;
    this.#describeServer = describeServer;
  }

  fromClient(client: TracedClient, message: Message, size = message.size): TracedPublish {
    const { account, permissions } = client;
    const request = traceRequestOf(message);
    const own = account.configured?.options.trace;
    const isSampled = request !== undefined &&
      (request.destination !== undefined || this.#host.random.below(100) < (own?.sampling ?? 0));
    const destination = isSampled ? destinationOf(request, account) : undefined;
    if (request === undefined || destination === undefined) return this.#withoutTrace(account, request);
    if (FORBIDDEN.test(destination) || permissions?.mayPublishTo(destination, account.domainPrefix) === false) {
      if (request.destination === undefined && own?.isOptional === true) return this.#withoutTrace(account, request);
      this.#violated(client, destination);
      client.sendError(`Permissions Violation for Publish to ${quoted(destination)}`);
      return DROPPED;
    }
    const [end, subject] = [endOfClient(client), message.subjectText];
    const ingress = { request: { ...request, hop: NO_BYTES }, destination, account, end, subject, size };
    return {
      refuse: (error) => this.#publish(this.#begin(ingress, error), destination),
      deliver: (interested, mapped) =>
        this.#trace(ingress, mapped, (delivery) => delivery.fromClient(account.name, interested, mapped)),
    };
  }

  fromServer(arrival: TracedArrival): void {
    const { link, from, account, received, mapped, queues } = arrival;
    const interested = account.cache.find(mapped.buffer, mapped.subjectStart, mapped.subjectEnd);
    const deliver = (delivery: Delivery, message = mapped): boolean =>
      delivery.fromServer(from, account.name, interested, message, queues);
    // A server that does not trace has not checked the destination, and may have carried it from another account.
    const request = link.traces === true ? traceRequestOf(received) : undefined;
    const destination = request && this.#destinationFrom(arrival, request);
    if (request !== undefined && destination !== undefined) {
      const [end, subject, size] = [endOfLink(link), received.subjectText, received.size];
      this.#trace({ request, destination, account, end, subject, size }, mapped, deliver);
    } else if (request?.isOnly !== true) deliver(this.#host.delivery, untraced(mapped));
  }

  #destinationFrom({ link, account, mayPublish }: TracedArrival, request: TraceRequest): ByteText | undefined {
    // Only the first server samples a `traceparent`. It adds the hop header if it traces the message.
    if (request.destination === undefined && request.hop === "") return undefined;
    const destination = destinationOf(request, account);
    if (destination === undefined || (!FORBIDDEN.test(destination) && mayPublish(destination))) return destination;
    this.#violated(link, destination);
    return undefined;
  }

  #withoutTrace(account: Account, request: TraceRequest | undefined): TracedPublish {
    if (request?.isOnly === true) return DROPPED;
    return {
      refuse: () => {},
      deliver: (interested, message) => this.#host.delivery.fromClient(account.name, interested, untraced(message)),
    };
  }

  #trace(ingress: Ingress, mapped: Message, deliver: (delivery: Delivery) => boolean): boolean {
    const { account, destination, subject } = ingress;
    const report = this.#begin(ingress);
    if (mapped.subjectText !== subject) report.add({ type: "sm", to: mapped.subjectText });
    const isDelivered = deliver(new TracedDelivery(this.#host, report, { account, destination }));
    this.#publish(report, destination);
    return isDelivered;
  }

  #begin({ request, account, end, subject, size }: Ingress, error?: string): TraceReport {
    const report = new TraceReport(request, account, size, this.#host.clock);
    report.add({ type: "in", ...end, acc: utf8(account.name), subj: subject, error });
    return report;
  }

  #publish(report: TraceReport, destination: ByteText): void {
    if (isReservedDestination(destination)) return;
    const { name, cache } = report.account;
    const message = report.toMessage(destination, this.#describeServer());
    // A client has chosen the subject, so the report must not have the rights of the server's own messages.
    message.origin = this;
    this.#host.delivery.fromClient(name, cache.find(message.buffer, 0, message.subjectEnd), message);
  }

  #violated(sender: object, destination: ByteText): void {
    this.#host.violations.error(() => `${sender} - Publish Violation - Subject ${readable(quoted(destination))}`);
  }
}

/** Returns `undefined` if there is no valid destination. */
function destinationOf(request: TraceRequest, account: Account): ByteText | undefined {
  const destination = request.destination ?? utf8(account.configured?.options.trace?.destination ?? "");
  return publishable(latin1Bytes(destination)) ? destination : undefined;
}
