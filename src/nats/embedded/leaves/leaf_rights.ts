/**
 * The deny lists of a leaf connection, applied to the subjects that its `SubjectFilter`s do not see: the
 * stored subject of a consumer's delivery, and the result of a mapping.
 */
import { isReservedDestination } from "../../../protocol/subjects/reserved_subjects.ts";
import type { PermissionRules, SubjectRules } from "../embedded_nats_options.ts";
import type { Message } from "../messages/message.ts";
import { checkDestinations, DenyList, Permissions } from "../security/mod.ts";
import { OWN_JETSTREAM } from "./subject_filter.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { ByteText } from "../../../protocol/bytes/byte_text.ts";
import { replyFrom } from "../../../protocol/provenance.ts";

/** The inboxes of clients, mirrors and sources. What arrives there was requested by this side. */
const ANY_INBOX = /^(_INBOX|\$JS\.[MS])\./;

export class LeafRights {
  readonly #incoming: DenyList;
  readonly #outgoing: DenyList;
  /** Whether the incoming list restricts what this side reads, and not only what the peer publishes. */
  readonly #restrictsReaders: boolean;
  /** For the destinations that the peer names; `undefined` if it is not restricted. */
  readonly #permissions: Permissions | undefined;

  /** The rights of the user that the peer has logged in as. They restrict the peer, not what this side requests. */
  static ofUser(rules: PermissionRules | undefined, clock: Clock): LeafRights {
    return new LeafRights(rules?.publish, rules?.subscribe, false, clock);
  }

  /** A remote's `deny_imports` and `deny_exports`. They restrict this side's clients too. */
  static ofRemote(imports: SubjectRules, exports: SubjectRules, clock: Clock): LeafRights {
    return new LeafRights(imports, exports, true, clock);
  }

  /** For a connection whose handshake is in progress. */
  static readonly ALL: LeafRights = new LeafRights({}, {}, false, undefined);

  /** Denying all of JetStream's subjects is the usual way to separate two domains, and leaves access by domain open. */
  private constructor(
    publish: SubjectRules = {},
    subscribe: SubjectRules = {},
    restrictsReaders: boolean,
    clock: Clock | undefined,
  ) {
    const listOf = (entries: readonly string[] = []) =>
      DenyList.forEveryGroup(entries.filter((entry) => !OWN_JETSTREAM.includes(entry)));
    this.#incoming = listOf(publish.deny);
    this.#outgoing = listOf(subscribe.deny);
    this.#restrictsReaders = restrictsReaders;
    const isRestricted = [publish.allow, publish.deny, subscribe.deny].some((entries = []) => entries.length > 0);
    this.#permissions = isRestricted && clock ? new Permissions({ publish, subscribe }, clock) : undefined;
  }

  /** Whether the peer may receive the message. */
  mayReceive(message: Message): boolean {
    return !message.isInternal && !this.#outgoing.withholdsPayload(message) &&
      !this.#outgoing.withholdsRestore(message);
  }

  /** Returns the peer's message to pass on, or why the subjects that it names are refused. */
  checkDestinations(message: Message, domainPrefix: ByteText): Message | ByteText {
    return this.#permissions === undefined ? message : checkDestinations(this.#permissions, message, domainPrefix);
  }

  /** Whether the peer may send the message, which has been mapped if `isMapped`. */
  maySend(message: Message, isMapped: boolean): boolean {
    if (this.#restrictsReaders && this.#incoming.withholdsRestore(message)) return false;
    if (!message.isRenamed) return !isMapped || !this.#incoming.withholds(message);
    const destination = message.subjectText;
    // A command's handler would act on the stored subject, whereas permissions name the destination.
    if (isReservedDestination(destination)) return false;
    return (!isMapped && ANY_INBOX.test(destination)) || !this.#incoming.withholds(message);
  }

  /** Keeps a denied payload of the peer from this side's clients. Any client can name the inbox of a mirror. */
  restrict(message: Message): void {
    if (!this.#restrictsReaders || !this.#incoming.withholdsPayload(message)) return;
    message.provenance = { ...replyFrom("", publishedSubjectOf(message)), kind: "internal" };
  }
}

/** For the log: the subject under which the payload was published. */
export function publishedSubjectOf(message: Message): ByteText {
  return message.isRenamed ? message.shownText : message.provenance?.sources[0] ?? message.subjectText;
}
