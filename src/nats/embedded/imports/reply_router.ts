/** Routes replies from the account that exports a service back to the account that sent the request. */
import type { ByteText } from "../../../protocol/bytes/byte_text.ts";
import type { AccountExport } from "../../../protocol/accounts/imports_exports.ts";
import type { Evictable } from "../../../protocol/evictable_memory.ts";
import { fastBatchTokens } from "../../../protocol/jetstream/publish/batches.ts";
import type { Cancel } from "../../../ports/clock.ts";
import { beyond } from "../../../protocol/provenance.ts";
import type { Millis } from "../../../protocol/units.ts";
import { latin1Bytes, textOf, utf8 } from "../../wire/frames.ts";
import type { Account } from "../delivery/mod.ts";
import type { Message } from "../messages/message.ts";
import { readdressed } from "../messages/readdressed.ts";
import type { NatsSubscription, Target } from "../subjects/mod.ts";
import { LatencyReports, type Measured } from "./latency_reports.ts";
import { ImportSubscription } from "./import_subscription.ts";
import { type ReturnPath, ReturnPaths } from "./return_paths.ts";
import type { ServiceHost } from "./service_import.ts";

/** The default response threshold. */
const THRESHOLD: Millis = 120_000;
/** The limit on pending requests. The oldest are evicted first. */
const MAX_WAITING = 1_000_000;
/** The memory of a pending request without its reply subject, and that of a measurement or a return path. */
const WAITING_BYTES = 320, EXTRA_BYTES = 1_024;
/** One eviction for memory drops this share of the requests. */
const EVICTED_SHARE = 1 / 16;

type ReplyRules = Pick<AccountExport, "manyReplies" | "threshold" | "latency">;

interface Waiting {
  /** The requester's reply subject. */
  readonly reply: ByteText;
  readonly until: Millis;
  readonly measured: Measured | undefined;
  /** Set for a pull. All other requests share one subscription. */
  readonly path: ReturnPath | undefined;
}

const PULL_SUBJECT = /^\$JS\.([^.]+\.)?API\.CONSUMER\.MSG\.NEXT\./;

/** Whether a request asks a consumer for messages. An ack can do so too. */
export function isPull(subject: ByteText, { payload, payloadStart, payloadEnd, headerSize }: Message): boolean {
  if (!subject.startsWith("$JS.ACK.")) return PULL_SUBJECT.test(subject);
  const data = payloadStart + headerSize;
  return textOf(payload, data, Math.min(data + "+NXT".length, payloadEnd)) === "+NXT";
}

export class ReplyRouter implements Target, Evictable {
  readonly #host: ServiceHost;
  readonly #asked: Account;
  readonly #asker: Account;
  readonly #rules: ReplyRules;
  readonly #reports: LatencyReports | undefined;
  /** The pending requests by their reply subject in the service's account, in the order of expiry. */
  readonly #waiting = new Map<string, Waiting>();
  #bytes = 0;
  readonly #prefix: string;
  readonly #paths: ReturnPaths;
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
    const newPrefix = () => `_R_.${host.uniqueId()}.`;
    this.#prefix = newPrefix();
    this.#paths = new ReturnPaths(this, asked, asker, newPrefix);
  }

  /** Returns the reply subject to use in the service's account. */
  open(request: Message, requester?: object, isPull = false): Uint8Array {
    const path = isPull ? this.#paths.acquire(request.replyText) : undefined;
    if (path === undefined && this.#subscription === undefined) {
      this.#subscription = new ImportSubscription(this, utf8(`${this.#prefix}>`), undefined);
      this.#asked.add(this.#subscription);
    }
    const now = this.#host.clock.now();
    this.#forgetExpired(now);
    this.#host.memory.awaitedReplies.trim();
    // The subject must be unguessable, or another client could reply in the service's place.
    const { random } = this.#host;
    const prefix = path?.prefix ?? this.#prefix;
    const name = `${prefix}${random.below(2 ** 32).toString(36)}${random.below(2 ** 32).toString(36)}`;
    const measured = this.#reports?.begin(request, requester);
    const suffix = fastBatchTokens(request.replyText) ?? (measured === undefined ? "" : this.#host.measures.mark);
    // The name and the mark are ASCII, and a batch's tokens are part of the reply subject.
    const subject = (name + suffix) as ByteText;
    this.#add(subject, { reply: request.replyText, until: now + this.#threshold, measured, path });
    this.#forgetExpiredLater();
    return latin1Bytes(subject);
  }

  /** Reports a request without a reply subject. */
  notWanted(request: Message, requester?: object): void {
    const measured = this.#reports?.begin(request, requester);
    if (measured !== undefined) this.#reports!.failed(measured, "no reply subject");
  }

  /** Removes a request that had no responders. */
  forget(subject: string): void {
    const waiting = this.#waiting.get(subject);
    if (waiting === undefined) return;
    this.#end(subject, waiting);
    if (waiting.measured !== undefined) this.#reports!.failed(waiting.measured, "nobody there");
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
    this.#delete(subject, waiting);
    this.#back ??= message.hasReply ? new ReplyRouter(this.#host, this.#asker, this.#asked) : undefined;
    const isDelivery = message.hasReply && message.replyText.startsWith("$JS.ACK.");
    const reply = message.hasReply && !isDelivery ? this.#back!.open(message) : undefined;
    const response = readdressed(message, latin1Bytes(waiting.reply), reply);
    response.crossed = true;
    response.provenance = beyond(message.provenance);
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
      this.#add(subject, { ...waiting, until: now + this.#threshold, measured: undefined });
    } else this.#end(subject, waiting);
    return delivered;
  }

  close(): void {
    if (this.#subscription !== undefined) this.#asked.remove(this.#subscription);
    for (const [subject, waiting] of this.#waiting) this.#end(subject, waiting);
    this.#back?.close();
    this.#nextLook?.();
  }

  evictOldest(): void {
    const count = Math.ceil(EVICTED_SHARE * this.#waiting.size);
    for (const [subject, waiting] of this.#waiting.entries().take(count)) this.#end(subject, waiting);
  }

  #add(subject: string, waiting: Waiting): void {
    this.#waiting.set(subject, waiting);
    this.#host.memory.awaitedReplies.set(this, this.#bytes += bytesOf(waiting));
  }

  #delete(subject: string, waiting: Waiting): void {
    if (!this.#waiting.delete(subject)) return;
    // Random subjects can collide, which counts one request twice.
    this.#bytes = this.#waiting.size === 0 ? 0 : this.#bytes - bytesOf(waiting);
    this.#host.memory.awaitedReplies.set(this, this.#bytes);
  }

  #end(subject: string, waiting: Waiting): void {
    this.#delete(subject, waiting);
    if (waiting.path !== undefined) this.#paths.release(waiting.path);
  }

  #forgetExpired(now: Millis): void {
    for (const [subject, waiting] of this.#waiting) {
      const { until, measured } = waiting;
      if (until > now && this.#waiting.size < MAX_WAITING) break;
      this.#end(subject, waiting);
      if (measured !== undefined) this.#reports!.failed(measured, "no reply in time");
    }
  }

  /** An expiry cannot wait for the next request: it frees memory, may be reported, and ends the interest in a pull. */
  #forgetExpiredLater(): void {
    if (this.#nextLook !== undefined) return;
    const [first] = this.#waiting.values();
    if (first === undefined) return;
    const { clock } = this.#host;
    this.#nextLook = clock.wakeAt(first.until, () => {
      this.#nextLook = undefined;
      this.#forgetExpired(clock.now());
      this.#forgetExpiredLater();
    });
  }

  get #threshold(): Millis {
    return this.#rules.threshold ?? THRESHOLD;
  }
}

function bytesOf({ reply, measured, path }: Waiting): number {
  return WAITING_BYTES + reply.length + (measured === undefined && path === undefined ? 0 : EXTRA_BYTES);
}
