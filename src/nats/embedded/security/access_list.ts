/** An ordered list of rules, of which the first that matches a subject decides. A subject without one is denied. */
import { type ByteText, byteTextOf } from "../../../protocol/bytes/byte_text.ts";
import { covers } from "../../../protocol/subjects/subjects.ts";
import type { SubjectAccess } from "../../../protocol/subjects/topic_rules.ts";

export class AccessList {
  readonly #rules: readonly { readonly access: SubjectAccess["access"]; readonly pattern: ByteText }[];

  constructor(rules: readonly SubjectAccess[]) {
    this.#rules = rules.map(({ access, pattern }) => ({ access, pattern: byteTextOf(pattern) }));
  }

  /** As in MQTT's filters, a leading wildcard does not match a leading `$`. */
  permits(wanted: "read" | "write", subject: ByteText): boolean {
    const isHidden = subject.startsWith("$");
    for (const { access, pattern } of this.#rules) {
      if (access !== wanted && access !== "readwrite" && access !== "deny") continue;
      if ((!isHidden || pattern.startsWith("$")) && covers(pattern, subject)) return access !== "deny";
    }
    return false;
  }
}
