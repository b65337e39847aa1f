/**
 * Keeps clients out of the Raft traffic of a cluster that stores the streams of several accounts. That traffic runs in
 * the streaming account, whose users must not read or forge the other accounts' data, whatever their permissions are.
 */
import { sameBytes } from "../../../protocol/bytes/bytes.ts";
import type { Message } from "../messages/message.ts";
import type { Guard, Interested } from "./delivery.ts";
import type { Origin } from "./server_link.ts";

/** Operators add and remove nodes on these subjects, below the guarded prefix. */
const MEMBERSHIP = new TextEncoder().encode("node.");

export class RaftGuard implements Guard {
  readonly #account: string;
  readonly #prefix: Uint8Array;
  readonly #isNode: (connection: object | undefined) => boolean;

  /** `prefix` begins the cluster's Raft subjects. `isNode` recognises the local connections that may use them. */
  constructor(account: string, prefix: string, isNode: (connection: object | undefined) => boolean) {
    this.#account = account;
    this.#prefix = new TextEncoder().encode(prefix);
    this.#isNode = isNode;
  }

  /** Returns the recipients that may get the message. `from` is absent for a message of a local connection. */
  narrow(account: string, interested: Interested, message: Message, from?: Origin): Interested {
    if (account !== this.#account || !this.#isGuarded(message)) return interested;
    const isFromNode = from === undefined
      ? this.#isNode(message.origin) && !message.crossed
      : from.relation === "member";
    return {
      ...interested,
      locals: interested.locals.filter(({ target }) => isFromNode && this.#isNode(target)),
      remotes: interested.remotes.filter(({ route }) => isFromNode && route.relation === "member"),
      groups: [],
    };
  }

  #isGuarded({ buffer, subjectStart, subjectEnd }: Message): boolean {
    const has = (part: Uint8Array, at: number) =>
      sameBytes(part, 0, part.length, buffer, at, Math.min(subjectEnd, at + part.length));
    return has(this.#prefix, subjectStart) && !has(MEMBERSHIP, subjectStart + this.#prefix.length);
  }
}
