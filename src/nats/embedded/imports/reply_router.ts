/** Routes replies from the account that exports a service back to the account that sent the request. */
import type { ByteText } from "../../../protocol/byte_text.ts";
import type { AccountExport } from "../../../protocol/imports_exports.ts";
import { fastBatchTokens } from "../../../protocol/jetstream/batches.ts";
import type { Cancel } from "../../../ports/clock.ts";
import type { Millis } from "../../../protocol/units.ts";
import { latin1Bytes, textOf, utf8 } from "../../wire/frames.ts";
import type { Account } from "../delivery/mod.ts";
import type { Message } from "../message.ts";
import { readdressed } from "../readdressed.ts";
import type { NatsSubscription, Target } from "../subjects/mod.ts";
import { LatencyReports, type Measured } from "./latency_reports.ts";
import { ImportSubscription } from "./import_subscription.ts";
import type { ServiceHost } from "./service_import.ts";

/** The default response threshold. */
const THRESHOLD: Millis = 120_000;
/** The limit on pending requests. The oldest are evicted first. */
const MAX_WAITING = 1_000_000;

type ReplyRules = Pick<AccountExport, "manyReplies" | "threshold" | "latency">;

interface Waiting {
  /** The requester's reply subject. */
  readonly reply: ByteText;
  readonly until: Millis;
  readonly measured: Measured | undefined;
}

export class ReplyRouter implements Target {
  readonly #host: ServiceHost;
  readonly #asked: Account;
  readonly #asker: Account;
  readonly #rules: ReplyRules;
  readonly #reports: LatencyReports | undefined;
  /** The pending requests by their reply subject in the service's account, in the order of expiry. */
  readonly #waiting = new Map<string, Waiting>();
  readonly #prefix: string;
  #subscription: NatsSubscription | undefined;
  #nextLook: Cancel | undefined;
  /** For replies that have a reply subject themselves. */
  #back: ReplyRouter | undefined;
  /** Set while a reply is passed on. Leaf nodes can chain reply subjects to any length, which would overflow the stack. */
  #busy = false;

  constructor(
    host: ServiceHost,
    asked: Account,
    asker: Account,
    rules: ReplyRules = {},
  ) {
    this.#host = host;
    this.#asked = asked;
    this.#asker = asker;
    this.#rules = rules;
    this.#reports = rules.latency && new LatencyReports(host, asked, rules.latency);
    this.#prefix = `_R_.${host.uniqueId()}.`;
  }

  /** Returns the reply subject to use in the service's account. */
  open(request: Message, requester?: object): Uint8Array {
    if (this.#subscription === undefined) {
      this.#subscription = new ImportSubscription(this, utf8(`${this.#prefix}>`), undefined);
      this.#asked.add(this.#subscription);
    }
    const now = this.#host.clock.now();
    this.#forgetExpired(now);
    // The subject must be unguessable, or another client could reply in the service's place.
    const { random } = this.#host;
    const name = `${this.#prefix}${random.below(2 ** 32).toString(36)}${random.below(2 ** 32).toString(36)}`;
    const measured = this.#reports?.begin(request, requester);
    const suffix = fastBatchTokens(request.replyText) ?? (measured === undefined ? "" : this.#host.measures.mark);
    // The name and the mark are ASCII, and a batch's tokens are part of the reply subject.
    const subject = (name + suffix) as ByteText;
    this.#waiting.set(subject, { reply: request.replyText, until: now + this.#threshold, measured });
    if (measured !== undefined) this.#reportExpiredLater();
    return latin1Bytes(subject);
  }

  /** Reports a request without a reply subject. */
  notWanted(request: Message, requester?: object): void {
    const measured = this.#reports?.begin(request, requester);
    if (measured !== undefined) this.#reports!.failed(measured, "no reply subject");
  }

  /** Removes a request that had no responders. */
  forget(subject: string): void {
    const measured = this.#waiting.get(subject)?.measured;
    if (measured !== undefined) this.#reports!.failed(measured, "nobody there");
    this.#waiting.delete(subject);
  }

  /** A consumer must not take its messages for sent when the requester has gone, or its reply subject has expired. */
  leadsOn(subject: Uint8Array): boolean {
    const waiting = this.#waiting.get(textOf(subject, 0, subject.length));
    if (waiting === undefined || waiting.until <= this.#host.clock.now() || this.#busy) return false;
    this.#busy = true;
    const isHeard = this.#asker.isHeard(latin1Bytes(waiting.reply));
    this.#busy = false;
    return isHeard;
  }

  deliver(_subscription: NatsSubscription, message: Message): boolean {
    const subject = message.subjectText;
    const waiting = this.#waiting.get(subject);
    const now = this.#host.clock.now();
    if (waiting === undefined || this.#busy) return false;
    if (waiting.until <= now) {
      this.#forgetExpired(now);
      return false;
    }
    this.#waiting.delete(subject);
    this.#back ??= message.hasReply ? new ReplyRouter(this.#host, this.#asker, this.#asked) : undefined;
    const isDelivery = message.hasReply && message.replyText.startsWith("$JS.ACK.");
    const reply = message.hasReply && !isDelivery ? this.#back!.open(message) : undefined;
    const response = readdressed(message, latin1Bytes(waiting.reply), reply);
    response.crossed = true;
    const { name, cache } = this.#asker;
    const interested = cache.find(response.buffer, 0, response.subjectEnd);
    this.#busy = true;
    const delivered = this.#host.delivery.fromClient(name, interested, response);
    this.#busy = false;
    if (waiting.measured !== undefined) {
      if (delivered) this.#reports!.replied(waiting.measured, message);
      else this.#reports!.failed(waiting.measured, "the asker has gone");
    }
    // A consumer's delivery has an ack subject, and may be empty without being the last.
    if (delivered && this.#rules.manyReplies === true && (message.size > 0 || isDelivery)) {
      this.#waiting.set(subject, { reply: waiting.reply, until: now + this.#threshold, measured: undefined });
    }
    return delivered;
  }

  close(): void {
    if (this.#subscription !== undefined) this.#asked.remove(this.#subscription);
    this.#back?.close();
    this.#nextLook?.();
  }

  #forgetExpired(now: Millis): void {
    for (const [subject, { until, measured }] of this.#waiting) {
      if (until > now && this.#waiting.size < MAX_WAITING) break;
      this.#waiting.delete(subject);
      if (measured !== undefined) this.#reports!.failed(measured, "no reply in time");
    }
  }

  /** With latency tracking, a missing reply is reported too. */
  #reportExpiredLater(): void {
    const [first] = this.#waiting.values();
    if (this.#nextLook !== undefined || first === undefined) return;
    const { clock } = this.#host;
    this.#nextLook = clock.wakeAt(first.until, () => {
      this.#nextLook = undefined;
      this.#forgetExpired(clock.now());
      this.#reportExpiredLater();
    });
  }

  get #threshold(): Millis {
    return this.#rules.threshold ?? THRESHOLD;
  }
}
