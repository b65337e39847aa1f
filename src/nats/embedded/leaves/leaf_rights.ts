/**
 * The deny lists of a leaf connection, applied to the subjects that its `SubjectFilter`s do not see: the
 * stored subject of a consumer's delivery, and the result of a mapping.
 */
import { isReservedDestination } from "../../../protocol/subjects/reserved_subjects.ts";
import type { PermissionRules, SubjectRules } from "../embedded_nats_options.ts";
import type { Message } from "../messages/message.ts";
import { DenyList } from "../security/mod.ts";
import { OWN_JETSTREAM } from "./subject_filter.ts";

/** The inboxes of clients, mirrors and sources. What arrives there was requested by this side. */
const ANY_INBOX = /^(_INBOX|\$JS\.[MS])\./;
/** The inboxes of mirrors and sources, which only an administrator can create. */
const COPY_INBOX = /^\$JS\.[MS]\./;

export class LeafRights {
  readonly #incoming: DenyList;
  readonly #outgoing: DenyList;
  /** The destinations at which an incoming delivery may have a denied stored subject. */
  readonly #exempt: RegExp;

  /** The rights of the user that the peer has logged in as. They restrict the peer, not what this side requests. */
  static ofUser(rules?: PermissionRules): LeafRights {
    return new LeafRights(rules?.publish?.deny, rules?.subscribe?.deny, ANY_INBOX);
  }

  /** A remote's `deny_imports` and `deny_exports`. They restrict this side's clients too. */
  static ofRemote(imports: SubjectRules, exports: SubjectRules): LeafRights {
    return new LeafRights(imports.deny, exports.deny, COPY_INBOX);
  }

  /** Denying all of JetStream's subjects is the usual way to separate two domains, and leaves access by domain open. */
  private constructor(incoming: readonly string[] = [], outgoing: readonly string[] = [], exempt: RegExp) {
    const listOf = (entries: readonly string[]) =>
      DenyList.forEveryGroup(entries.filter((entry) => !OWN_JETSTREAM.includes(entry)));
    this.#incoming = listOf(incoming);
    this.#outgoing = listOf(outgoing);
    this.#exempt = exempt;
  }

  /** Whether the peer may receive the message. */
  mayReceive(message: Message): boolean {
    return !message.isRenamed || !this.#outgoing.withholds(message);
  }

  /** Whether the peer may send the message, which has been mapped if `isMapped`. */
  maySend(message: Message, isMapped: boolean): boolean {
    if (!message.isRenamed) return !isMapped || !this.#incoming.withholds(message);
    const destination = message.subjectText;
    // A command's handler would act on the stored subject, whereas permissions name the destination.
    if (isReservedDestination(destination)) return false;
    return (!isMapped && this.#exempt.test(destination)) || !this.#incoming.withholds(message);
  }
}
