/**
 * The deny lists of a leaf node's user, applied to the subjects that the connection's `SubjectFilter`s do not see: the
 * stored subject of a consumer's delivery, and the result of a mapping.
 */
import { isReservedDestination } from "../../../protocol/reserved_subjects.ts";
import type { PermissionRules } from "../embedded_nats_options.ts";
import type { Message } from "../message.ts";
import { DenyList } from "../security/mod.ts";
import { OWN_JETSTREAM } from "./subject_filter.ts";

/** The inboxes of clients, mirrors and sources. What arrives there was requested by this side. */
const INBOX = /^(_INBOX|\$JS\.[MS])\./;

export class LeafRights {
  readonly #publish: DenyList;
  readonly #subscribe: DenyList;

  /** Denying all of JetStream's subjects is the usual way to separate two domains, and leaves access by domain open. */
  constructor(rules?: PermissionRules) {
    const listOf = (entries: readonly string[] = []) =>
      DenyList.forEveryGroup(entries.filter((entry) => !OWN_JETSTREAM.includes(entry)));
    this.#publish = listOf(rules?.publish?.deny);
    this.#subscribe = listOf(rules?.subscribe?.deny);
  }

  mayReceive(message: Message): boolean {
    return !message.isRenamed || !this.#subscribe.withholds(message);
  }

  /** `message` has been mapped if `isMapped`. */
  maySend(message: Message, isMapped: boolean): boolean {
    if (!message.isRenamed) return !isMapped || !this.#publish.withholds(message);
    const destination = message.subjectText;
    // A command's handler would act on the stored subject, whereas permissions name the destination.
    if (isReservedDestination(destination)) return false;
    return (!isMapped && INBOX.test(destination)) || !this.#publish.withholds(message);
  }
}
