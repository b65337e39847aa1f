/** What one user may publish and subscribe to. */
import { type ByteText, byteTextOf, NO_BYTES, sliceBytes } from "../../../protocol/bytes/byte_text.ts";
import { MQTT_PUBLISH_PREFIX } from "../../../protocol/mqtt_names.ts";
import { hasWildcard, matches } from "../../../protocol/subjects/subjects.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { SubjectAccess } from "../../../protocol/subjects/topic_rules.ts";
import { covers, type NatsSubscription, splitEntry, wireEntries, withoutDomain } from "../subjects/mod.ts";
import { DenyList, requestedSubjectOf } from "./deny_list.ts";
import { PayloadRequests } from "./payload_requests.ts";
import { ANY_SUBJECT } from "../../../protocol/provenance.ts";
import type { Message } from "../messages/message.ts";
import type { Millis } from "../../../protocol/units.ts";
import type { PermissionRules } from "../embedded_nats_options.ts";
import { sameBytes } from "../../../protocol/bytes/bytes.ts";

const UNDERSCORE = 95;
/** The number of cached publish results. They take as much as their connection, so each of many clients gets a few. */
const MAX_REMEMBERED = 128, FEW_REMEMBERED = 8;
/** The limit on open reply subjects. Beyond it, expired ones are evicted first, then the oldest. */
const MAX_REPLIES = 4_096;
/** The default lifetime of a response permission. */
export const REPLY_EXPIRY: Millis = 120_000;

interface Budget {
  readonly hasManyClients: boolean;
}

interface Reply {
  readonly since: Millis;
  sent: number;
}

interface SubscribeEntry {
  readonly subject: ByteText;
  readonly queue: ByteText | undefined;
}

/** The permissions of one connection. */
export class Permissions {
  readonly rules: PermissionRules;
  /** The rules as the user is told them. */
  readonly shown: PermissionRules;
  /** Absent if no payload is denied. */
  readonly requests: PayloadRequests | undefined;
  readonly #clock: Clock;
  readonly #publishAllow: readonly ByteText[] | undefined;
  readonly #publishDeny: DenyList;
  readonly #subscribeAllow: readonly SubscribeEntry[] | undefined;
  readonly #subscribeDeny: DenyList;
  readonly #ordered: AccessList | undefined;
  readonly #maxReplies: number;
  readonly #expiry: Millis;
  /** The reply subjects that may be published to; `undefined` without a response permission. */
  readonly #replies: Map<string, Reply> | undefined;
  readonly #published = new Map<string, boolean>();
  readonly #lastSubject = new Uint8Array(256);
  #lastLength = -1;
  #lastVerdict = false;

  constructor(rules: PermissionRules, clock: Clock, shown: PermissionRules = rules) {
    this.shown = shown;
    this.rules = rules;
    this.#clock = clock;
    const allow = wireEntries(rules.publish?.allow);
    const repliesOnly = rules.responses !== undefined && allow.length === 0;
    this.#publishAllow = allow.length > 0 || repliesOnly ? allow : undefined;
    this.#publishDeny = DenyList.forEveryGroup(rules.publish?.deny);
    const subscribe = wireEntries(rules.subscribe?.allow).map(splitEntry);
    this.#subscribeAllow = subscribe.length > 0 ? subscribe : undefined;
    this.#subscribeDeny = new DenyList(rules.subscribe?.deny);
    this.requests = this.#subscribeDeny.overlaps(ANY_SUBJECT) ? new PayloadRequests() : undefined;
    this.#ordered = rules.ordered && new AccessList(rules.ordered);
    this.#replies = rules.responses === undefined ? undefined : new Map();
    this.#maxReplies = rules.responses?.max ?? 1;
    this.#expiry = rules.responses?.expires ?? REPLY_EXPIRY;
  }

  /** Whether the message may be published. A reply that only the response permission allows counts against it. */
  mayPublish(message: Message, domainPrefix: ByteText = NO_BYTES, budget?: Budget): boolean {
    const { buffer, subjectStart, subjectEnd } = message;
    if (sameBytes(this.#lastSubject, 0, this.#lastLength, buffer, subjectStart, subjectEnd)) {
      return this.#lastVerdict;
    }
    const subject = message.subjectText;
    if (this.mayPublishTo(subject, domainPrefix, budget)) {
      this.#rememberLast(message, subjectEnd - subjectStart, true);
      return true;
    }
    return this.mayReply(subject);
  }

  /**
   * Whether a subject may be published to, replies aside. `domainPrefix` is the account's `$JS.<domain>.API.`: a subject
   * that begins with it is also checked without the domain, because both reach the same handler.
   */
  mayPublishTo(subject: ByteText, domainPrefix: ByteText = NO_BYTES, budget?: Budget): boolean {
    const known = this.#published.get(subject);
    if (known !== undefined) return known;
    const alias = withoutDomain(subject, domainPrefix);
    const applies = (entry: ByteText) => matches(entry, subject) || (alias !== undefined && matches(entry, alias));
    const isDenied = this.#publishDeny.denies(subject) || (alias !== undefined && this.#publishDeny.denies(alias));
    // A request to the MQTT broker needs the permission for the subject that it publishes, too.
    const inner = subject.startsWith(MQTT_PUBLISH_PREFIX) ? sliceBytes(subject, MQTT_PUBLISH_PREFIX.length) : undefined;
    const allowed = (this.#publishAllow?.some(applies) ?? true) && !isDenied &&
      (inner === undefined || (!inner.startsWith(MQTT_PUBLISH_PREFIX) && this.mayPublishTo(inner))) &&
      this.#ordered?.permits("write", subject) !== false;
    if (this.#published.size >= (budget?.hasManyClients ? FEW_REMEMBERED : MAX_REMEMBERED)) this.#published.clear();
    this.#published.set(subject, allowed);
    return allowed;
  }

  /** As {@link mayPublishTo}, for every subject that matches the pattern. */
  mayPublishToAll(pattern: ByteText, domainPrefix: ByteText): boolean {
    if (!hasWildcard(pattern)) return this.mayPublishTo(pattern, domainPrefix);
    const alias = withoutDomain(pattern, domainPrefix);
    const applies = (entry: ByteText) => covers(entry, pattern) || (alias !== undefined && covers(entry, alias));
    return (this.#publishAllow?.some(applies) ?? true) && !this.deniesPublishing(pattern) &&
      (alias === undefined || !this.deniesPublishing(alias));
  }

  /** Whether a deny line forbids publishing to some subject that matches the pattern. */
  deniesPublishing(pattern: ByteText): boolean {
    const inner = pattern.startsWith(MQTT_PUBLISH_PREFIX) ? sliceBytes(pattern, MQTT_PUBLISH_PREFIX.length) : undefined;
    return this.#publishDeny.overlaps(pattern) || (inner !== undefined && this.#publishDeny.overlaps(inner));
  }

  /** Whether the user may subscribe to the subject, if only in some queue group. */
  mayListen(subject: ByteText): boolean {
    return (this.#subscribeAllow?.some((entry) => covers(entry.subject, subject)) ?? true) &&
      !this.#subscribeDeny.covers(subject);
  }

  /** Whether a subscription may be made; `queue` is its group. */
  maySubscribe(subject: ByteText, queue: ByteText | undefined): boolean {
    return this.#subscriptionAllowed(subject, queue) && !this.#subscribeDeny.covers(subject, queue);
  }

  /** Whether a message may be delivered, whichever subscription it is for. */
  mayRead(subject: ByteText, queue: ByteText | undefined): boolean {
    return this.maySubscribe(subject, queue) && this.#ordered?.permits("read", subject) !== false;
  }

  /** Whether a message that matches a subscription may be delivered. */
  mayReceive(subscription: NatsSubscription, message: Message): boolean {
    const { literal, queue } = subscription;
    const deny = this.#subscribeDeny;
    // A literal subscription on a denied subject was refused in the first place.
    if (literal ? deny.withholdsPayload(message, queue) : deny.withholds(message, queue)) return false;
    if (deny.withholdsRestore(message, queue)) return false;
    // Between servers this publish must pass, because only the streaming server knows whether its channel is a stream.
    const channel = deny.isEmpty ? undefined : stanChannelOf(message);
    if (channel !== undefined && deny.denies(channel, queue)) return false;
    const requested = this.#subscribeAllow && requestedSubjectOf(message);
    return requested === undefined || !message.subjectText.startsWith(MQTT_PUBLISH_PREFIX) ||
      this.#subscriptionAllowed(requested, queue);
  }

  /** Records a delivered message, whose reply subject may now be published to. */
  received(message: Message): void {
    if (this.#replies !== undefined && message.hasReply) this.allowReply(message.replyText);
  }

  /** Does nothing without a response permission. */
  allowReply(subject: ByteText): void {
    if ((this.#replies?.size ?? 0) >= MAX_REPLIES) this.#pruneReplies();
    this.#replies?.set(subject, { since: this.#clock.now(), sent: 0 });
  }

  /** Whether a denial withholds what was published under this subject, on whichever subject it arrives. */
  denies(subject: ByteText, queue: ByteText | undefined): boolean {
    return this.#subscribeDeny.denies(subject, queue) || this.#ordered?.decisionOn("read", subject) === "deny";
  }

  /** As {@link denies}, for some subject that matches the pattern. */
  deniesSome(pattern: ByteText): boolean {
    return hasWildcard(pattern) ? this.#subscribeDeny.overlaps(pattern) : this.denies(pattern, undefined);
  }

  /** As {@link denies}, for every subject that matches the pattern. */
  deniesAll(pattern: ByteText): boolean {
    return this.#subscribeDeny.covers(pattern);
  }

  /** Returns the patterns that the deny list withholds from a subscriber. */
  deniedTo(queue: ByteText | undefined): ByteText[] {
    return this.#subscribeDeny.patternsFor(queue);
  }

  #rememberLast(message: Message, length: number, isAllowed: boolean): void {
    if (length > this.#lastSubject.length) return;
    this.#lastSubject.set(message.buffer.subarray(message.subjectStart, message.subjectEnd));
    this.#lastLength = length;
    this.#lastVerdict = isAllowed;
  }

  /** Whether the response permission allows a message to this subject. The message counts against it. */
  mayReply(subject: ByteText): boolean {
    const reply = this.#replies?.get(subject);
    if (reply === undefined) return false;
    const isExpired = this.#expired(reply);
    const isLast = this.#maxReplies > 0 && ++reply.sent >= this.#maxReplies;
    if (isExpired || isLast) this.#replies?.delete(subject);
    return !isExpired;
  }

  #expired(reply: Reply): boolean {
    return this.#expiry > 0 && this.#clock.now() - reply.since > this.#expiry;
  }

  #pruneReplies(): void {
    for (const [subject, reply] of this.#replies!) if (this.#expired(reply)) this.#replies!.delete(subject);
    for (const subject of this.#replies!.keys()) {
      if (this.#replies!.size < MAX_REPLIES) return;
      this.#replies!.delete(subject);
    }
  }

  /**
   * An entry with a queue allows its subject to that group only. Next to a plain entry, it limits the allowed groups.
   */
  #subscriptionAllowed(subject: ByteText, queue: ByteText | undefined): boolean {
    if (this.#subscribeAllow === undefined) return true;
    const covering = this.#subscribeAllow.filter((entry) => covers(entry.subject, subject));
    const groups = covering.filter((entry) => entry.queue !== undefined);
    if (queue !== undefined && groups.length > 0) return groups.some((entry) => covers(entry.queue!, queue));
    return covering.length > groups.length;
  }
}

/** Returns the channel of a STAN publish, which is the subject of a stream that the channel backs. */
function stanChannelOf(message: Message): ByteText | undefined {
  if (message.buffer[message.subjectStart] !== UNDERSCORE) return undefined;
  return /^_STAN\.pub\.[^.]+\.(.+)/s.exec(message.subjectText)?.[1] as ByteText | undefined;
}

/** An ordered list of rules, of which the first that matches a subject decides. A subject without one is denied. */
class AccessList {
  readonly #rules: readonly { readonly access: SubjectAccess["access"]; readonly pattern: ByteText }[];

  constructor(rules: readonly SubjectAccess[]) {
    this.#rules = rules.map(({ access, pattern }) => ({ access, pattern: byteTextOf(pattern) }));
  }

  permits(wanted: "read" | "write", subject: ByteText): boolean {
    return (this.decisionOn(wanted, subject) ?? "deny") !== "deny";
  }

  /** As in MQTT's filters, a leading wildcard does not match a leading `$`. */
  decisionOn(wanted: "read" | "write", subject: ByteText): SubjectAccess["access"] | undefined {
    const isHidden = subject.startsWith("$");
    for (const { access, pattern } of this.#rules) {
      if (access !== wanted && access !== "readwrite" && access !== "deny") continue;
      if ((!isHidden || pattern.startsWith("$")) && covers(pattern, subject)) return access;
    }
  }
}
