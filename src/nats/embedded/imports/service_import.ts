/** A service import: forwards requests to the exporting account, and replies back. */
import { type ByteText, byteText, sliceBytes } from "../../../protocol/bytes/byte_text.ts";
import { type AccountExport, type AccountImport, namesOf } from "../../../protocol/accounts/imports_exports.ts";
import type { MemoryBudget } from "../../../protocol/memory_budget.ts";
import { overlap } from "../../../protocol/subjects/subjects.ts";
import type { Random } from "../../../ports/random.ts";
import type { Clock } from "../../../ports/clock.ts";
import { latin1Bytes, textOf } from "../../wire/frames.ts";
import type { Account, Delivery, Interested, Trace } from "../delivery/mod.ts";
import { Message } from "../messages/message.ts";
import { readdressed } from "../messages/readdressed.ts";
import { CALLOUT_SUBJECT, JETSTREAM_API, type NatsSubscription, type Target } from "../subjects/mod.ts";
import { isPull, ReplyRouter } from "./reply_router.ts";
import type { RemoteLatency } from "./remote_latency.ts";
import { setRequestInfo } from "./request_info.ts";
import { ImportSubscription } from "./import_subscription.ts";
import { beyond, isInbox } from "../../../protocol/provenance.ts";

export interface ServiceHost {
  readonly delivery: Delivery;
  uniqueId(): string;
  readonly memory: Pick<MemoryBudget, "awaitedReplies">;
  readonly clock: Clock;
  readonly random: Random;
  readonly measures: RemoteLatency;
  /** Describes a publisher: its account, and with `isShared` its details. Returns `undefined` for an unknown origin. */
  requesterOf(origin: object, isShared: boolean): object | undefined;
}

/** JetStream's ack subjects are not replaced, because they identify the message. */
const ACK_PREFIX = "$JS.ACK.";

export class ServiceImport implements Target {
  readonly #host: ServiceHost;
  readonly #importer: Account;
  readonly #isShared: boolean;
  readonly #exporter: Account;
  readonly #outwards: (subject: ByteText) => ByteText;
  readonly #replies: ReplyRouter;
  readonly #allowsTrace: boolean;
  /** Returns the trace reports of other servers to the importer. */
  #traceReports: ReplyRouter | undefined;
  readonly #subscription: NatsSubscription;
  /** Receives the imported JetStream requests that name this server's domain, as those of leaf nodes must. */
  #inDomain: NatsSubscription | undefined;
  /** Set during a delivery, to break cycles of imports. */
  #busy = false;

  constructor(
    one: AccountImport,
    relied: AccountExport | undefined,
    { importer, exporter }: { readonly importer: Account; readonly exporter: Account },
    host: ServiceHost,
  ) {
    const { here, outwards } = namesOf(one);
    this.#host = host;
    this.#importer = importer;
    this.#isShared = one.share === true;
    this.#exporter = exporter;
    this.#outwards = outwards;
    this.#replies = new ReplyRouter(host, exporter, importer, relied);
    this.#allowsTrace = relied?.allowsTrace === true;
    this.#subscription = new ImportSubscription(this, here, undefined);
    importer.addService(this.#subscription);
  }

  /** Called once all of the account's imports exist. An explicit import of the domain's subjects takes precedence. */
  serveDomain(all: readonly ServiceImport[]): void {
    const { domainPrefix } = this.#importer;
    const { subject } = this.#subscription;
    if (domainPrefix === "" || !subject.startsWith(JETSTREAM_API)) return;
    const alias = byteText`${domainPrefix}${sliceBytes(subject, JETSTREAM_API.length)}`;
    if (all.some((other) => overlap(other.#subscription.subject, alias))) return;
    this.#inDomain = new ImportSubscription(this, alias, undefined);
    this.#importer.addService(this.#inDomain);
  }

  deliver(subscription: NatsSubscription, message: Message, trace?: Trace): boolean {
    // A message from a route has already been forwarded by its server.
    if (message.origin === undefined || this.#busy) return false;
    if (message.isServerReply && message.provenance?.sender === undefined && !isInbox(message.subjectText)) {
      return false;
    }
    const local = this.#localSubject(subscription, message.subjectText);
    const outwards = this.#outwards(local);
    const subject = this.#exporter.map?.(outwards) ?? outwards;
    // Only a server may ask a callout service, and only its own messages have a message as their origin.
    if (subject === CALLOUT_SUBJECT && !(message.origin instanceof Message)) return false;
    const requester = message.requester === undefined
      ? this.#host.requesterOf(message.origin, this.#isShared) ?? { acc: this.#importer.name }
      : { ...message.requester, svc: this.#importer.name };
    const isSent = trace?.isOnly !== true;
    const reply = isSent && message.hasReply && !message.replyText.startsWith(ACK_PREFIX)
      ? this.#replies.open(message, requester, isPull(subject, message))
      : undefined;
    if (isSent && !message.hasReply) this.#replies.notWanted(message, requester);
    const request = readdressed(message, latin1Bytes(subject), reply);
    request.crossed = true;
    request.provenance = beyond(message.provenance);
    request.requester = requester;
    setRequestInfo(request, requester);
    const { name, cache } = this.#exporter;
    this.#busy = true;
    const interested = cache.find(request.buffer, 0, request.subjectEnd);
    const delivered = trace === undefined
      ? this.#host.delivery.fromClient(name, interested, request)
      : this.#deliverTraced(trace, { from: local, to: outwards }, interested, request);
    this.#busy = false;
    if (!delivered && reply !== undefined) this.#replies.forget(request.replyText);
    return delivered;
  }

  /** Returns where {@link deliver} may forward a message. */
  destinationsOf(subscription: NatsSubscription, subject: ByteText): { exporter: Account; subjects: ByteText[] } {
    const outwards = this.#outwards(this.#localSubject(subscription, subject));
    return { exporter: this.#exporter, subjects: this.#exporter.destinationsOf(outwards) };
  }

  #localSubject(subscription: NatsSubscription, subject: ByteText): ByteText {
    if (subscription !== this.#inDomain) return subject;
    return byteText`${JETSTREAM_API}${sliceBytes(subject, this.#importer.domainPrefix.length)}`;
  }

  #deliverTraced(
    trace: Trace,
    names: { from: ByteText; to: ByteText },
    interested: Interested,
    request: Message,
  ): boolean {
    const returnPath = (destination: ByteText): ByteText => {
      this.#traceReports ??= new ReplyRouter(this.#host, this.#exporter, this.#importer, { manyReplies: true });
      const path = this.#traceReports.open(readdressed(request, latin1Bytes(names.to), latin1Bytes(destination)));
      return textOf(path, 0, path.length);
    };
    const crossing = { ...names, account: this.#exporter, allowsTrace: this.#allowsTrace, returnPath };
    return trace.enterService(crossing, interested, request);
  }

  close(): void {
    this.#traceReports?.close();
    this.#importer.removeService(this.#subscription);
    if (this.#inDomain !== undefined) this.#importer.removeService(this.#inDomain);
    this.#replies.close();
  }
}
