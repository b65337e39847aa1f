/** The subjects that may cross a leaf connection in one direction. */
import { readable } from "../../wire/frames.ts";
import type { ByteText } from "../../../protocol/bytes/byte_text.ts";
import { hasWildcard, matches, overlap } from "../../../protocol/subjects/subjects.ts";
import { sameBytes } from "../../../protocol/bytes/bytes.ts";
import { MQTT_FEED, MQTT_PUBLISH_PREFIX } from "../../../protocol/mqtt_names.ts";
import type { SubjectRules } from "../embedded_nats_options.ts";
import type { Message } from "../messages/message.ts";
import type { ClusterView } from "../cluster_view.ts";
import { DenyList } from "../security/mod.ts";
import { ACKS, acksInDomain, JETSTREAM_API, splitEntry, wireEntries } from "../subjects/mod.ts";

/** The number of cached results. */
const MAX_REMEMBERED = 256;
const DOLLAR = 0x24;
const UNDERSCORE = 0x5f;
const LETTER_S = 0x53;

/** Each side uses these subjects for its own JetStream, and addresses the other's by its domain. */
export const OWN_JETSTREAM: readonly string[] = ["$JS.API.>", "$KV.>", "$OBJ.>"];
/** Each side's MQTT broker takes its own requests. Both would otherwise reply to one. */
const OWN_BROKER: readonly string[] = [`${MQTT_PUBLISH_PREFIX}>`, MQTT_FEED];
/** The Raft subjects of a streaming cluster. The members of a NATS cluster exchange them over routes. */
const OWN_NODES: readonly string[] = ["n.>", "who", "join", "bootstrap"].map((each) => `_STAN.raft.*.${each}`);

/**
 * Returns the subjects that never cross. The streaming clusters on both sides may have the same default id, and would
 * otherwise merge or refuse each other.
 */
export function ownSubjects({ name }: Pick<ClusterView, "name">, sharesJetStream = false): readonly string[] {
  return [...sharesJetStream ? [] : [...OWN_JETSTREAM, ...OWN_BROKER], ...name === undefined ? [] : OWN_NODES];
}

/**
 * Returns the denied JetStream requests and acks in the form that a leaf node sends them in, with this server's domain. Denying all
 * of `$JS.API.>` is the usual way to separate two domains, so that entry does not extend to the domain.
 */
export function deniedInDomain(rules: SubjectRules | undefined, domainPrefix: ByteText): readonly string[] {
  if (domainPrefix === "") return [];
  return (rules?.deny ?? []).flatMap((entry) => {
    if (entry.startsWith(ACKS)) {
      return readable(acksInDomain(domainPrefix)) + entry.slice(ACKS.length) + (entry.endsWith(".>") ? "" : ".*");
    }
    const isRequest = entry.startsWith(JETSTREAM_API) && entry !== `${JETSTREAM_API}>`;
    return isRequest ? readable(domainPrefix) + entry.slice(JETSTREAM_API.length) : [];
  });
}

export class SubjectFilter {
  readonly #allow: readonly ByteText[];
  readonly #deny: DenyList;
  /**
   * True if there is no allow list and every denied entry begins with `$` or `_S`, so most subjects need no matching.
   */
  readonly #isOpen: boolean;
  readonly #verdicts = new Map<string, boolean>();
  readonly #last = new Uint8Array(256);
  #lastLength = -1;
  #lastVerdict = false;

  /**
   * Queue groups cannot be enforced between servers, so `subject queue` allows nothing and denies the whole subject.
   */
  constructor(...rules: readonly SubjectRules[]) {
    const allow = rules.flatMap((each) => wireEntries(each.allow)).map(splitEntry);
    this.#allow = allow.filter(({ queue }) => queue === undefined).map(({ subject }) => subject);
    const deny = rules.flatMap((each) => each.deny ?? []);
    this.#deny = DenyList.forEveryGroup(allow.length > 0 && this.#allow.length === 0 ? [">"] : deny);
    this.#isOpen = allow.length === 0 && deny.every((entry) => /^(\$|_S)/.test(entry));
  }

  /** Whether the message's subject is allowed. */
  admits(message: Message): boolean {
    const { buffer, subjectStart, subjectEnd } = message;
    const first = buffer[subjectStart];
    if (this.#isOpen && first !== DOLLAR && (first !== UNDERSCORE || buffer[subjectStart + 1] !== LETTER_S)) {
      return true;
    }
    if (sameBytes(this.#last, 0, this.#lastLength, buffer, subjectStart, subjectEnd)) return this.#lastVerdict;
    const isAdmitted = this.#admitsSubject(message.subjectText);
    if (subjectEnd - subjectStart <= this.#last.length) {
      this.#last.set(buffer.subarray(subjectStart, subjectEnd));
      this.#lastLength = subjectEnd - subjectStart;
      this.#lastVerdict = isAdmitted;
    }
    return isAdmitted;
  }

  /** Whether any subject that matches the pattern is allowed. */
  admitsSome(pattern: ByteText): boolean {
    if (this.#isOpen && !pattern.startsWith("$") && !pattern.startsWith("_S")) return true;
    if (!hasWildcard(pattern)) return this.#admitsSubject(pattern);
    return (this.#allow.length === 0 || this.#allow.some((entry) => overlap(entry, pattern))) &&
      !this.#deny.covers(pattern);
  }

  #admitsSubject(subject: ByteText): boolean {
    const known = this.#verdicts.get(subject);
    if (known !== undefined) return known;
    const isAdmitted = (this.#allow.length === 0 || this.#allow.some((entry) => matches(entry, subject))) &&
      !this.#deny.denies(subject);
    if (this.#verdicts.size >= MAX_REMEMBERED) this.#verdicts.clear();
    this.#verdicts.set(subject, isAdmitted);
    return isAdmitted;
  }
}
