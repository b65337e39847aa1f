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
import { linkZone, type Zone } from "../../../protocol/reach.ts";
import { JETSTREAM_API } from "../subjects/mod.ts";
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

  /** The zone beyond the connection. */
  readonly zone: Zone;

  /** The rights of the user that the peer has logged in as. They restrict the peer, not what this side requests. */
  static ofUser(user: string, rules: PermissionRules | undefined, clock: Clock): LeafRights {
    return new LeafRights(`user ${user}`, rules?.publish, rules?.subscribe, false, clock);
  }

  /** A remote's `deny_imports` and `deny_exports`. They restrict this side's clients too. */
  static ofRemote(urls: string, imports: SubjectRules, exports: SubjectRules, clock: Clock): LeafRights {
    return new LeafRights(`remote ${urls}`, imports, exports, true, clock);
  }

  /** For a connection whose handshake is in progress. */
  static readonly ALL: LeafRights = new LeafRights("", {}, {}, false, undefined);

  /** Denying all of JetStream's subjects is the usual way to separate two domains, and leaves access by domain open. */
  private constructor(
    identity: string,
    publish: SubjectRules = {},
    subscribe: SubjectRules = {},
    restrictsReaders: boolean,
    clock: Clock | undefined,
  ) {
    const deniedOf = ({ deny = [] }: SubjectRules) => deny.filter((entry) => !OWN_JETSTREAM.includes(entry));
    this.zone = linkZone(identity);
    this.#incoming = DenyList.forEveryGroup(deniedOf(publish));
    this.#outgoing = DenyList.forEveryGroup(deniedOf(subscribe));
    this.#restrictsReaders = restrictsReaders;
    const isRestricted = [publish.allow, publish.deny, subscribe.deny].some((entries = []) => entries.length > 0);
    const rules = {
      publish: { ...publish, deny: publish.deny?.filter((entry) => entry !== `${JETSTREAM_API}>`) ?? [] },
      subscribe: { ...subscribe, deny: deniedOf(subscribe) },
    };
    this.#permissions = isRestricted && clock ? new Permissions(rules, clock) : undefined;
  }

  /** Whether the peer may receive the message. */
  mayReceive(message: Message): boolean {
    return !message.isInternal && !this.#outgoing.withholdsPayload(message) &&
      !this.#outgoing.withholdsRestore(message);
  }

  /** Returns the peer's message to pass on, or why the subjects that it names are refused. */
  checkDestinations(message: Message, domainPrefix: ByteText): Message | ByteText {
    if (this.#permissions === undefined && message.headerSize === 0) return message;
    return checkDestinations({ permissions: this.#permissions, domainPrefix, link: this.zone }, message);
  }

  /** Returns the error for the peer, if the message is the withheld reply to one of its requests. */
  refusalOf(message: Message): Message | undefined {
    return this.#permissions?.requests?.refusalOf(message);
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
    message.provenance = { ...replyFrom("", message.publishedText), kind: "internal" };
  }
}
