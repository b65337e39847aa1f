/** Route permissions: which interest a server announces and accepts, and which messages cross. */
import type { ByteText } from "../../../protocol/bytes/byte_text.ts";
import { matches } from "../../../protocol/subjects/subjects.ts";
import type { ClusterOptions } from "../embedded_nats_options.ts";
import type { Message } from "../messages/message.ts";
import { DenyList } from "../security/mod.ts";
import { covers, wireEntries } from "../subjects/mod.ts";

export class RoutePermissions {
  readonly #importAllow: readonly ByteText[];
  readonly #importDeny: DenyList;
  readonly #exportAllow: readonly ByteText[];
  readonly #exportDeny: DenyList;

  constructor(permissions: ClusterOptions["permissions"]) {
    this.#importAllow = wireEntries(permissions?.import?.allow);
    this.#importDeny = new DenyList(permissions?.import?.deny);
    this.#exportAllow = wireEntries(permissions?.export?.allow);
    this.#exportDeny = new DenyList(permissions?.export?.deny);
  }

  /** Whether local interest may be announced. The pattern is matched as if it were a published subject. */
  mayTell(subject: ByteText): boolean {
    const allow = this.#importAllow;
    return (allow.length === 0 || allow.some((rule) => matches(rule, subject))) && !this.#importDeny.denies(subject);
  }

  /** Whether remote interest is accepted. An allowed pattern must cover it. */
  mayHonour(subject: ByteText): boolean {
    const allow = this.#exportAllow;
    return (allow.length === 0 || allow.some((rule) => covers(rule, subject))) && !this.#exportDeny.covers(subject);
  }

  /** Wildcards and consumers' deliveries may include denied subjects, so each message is checked too. */
  mayImport(message: Message): boolean {
    return !this.#importDeny.withholds(message);
  }

  /** See {@link mayImport}. */
  mayExport(message: Message): boolean {
    return !this.#exportDeny.withholds(message);
  }
}
