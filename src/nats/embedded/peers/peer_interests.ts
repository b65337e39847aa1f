/** The interest that another server has announced. */
import { type Clock, yieldToInput } from "../../../ports/clock.ts";
import type { Account, ServerLink } from "../delivery/mod.ts";
import { RemoteInterest } from "../subjects/mod.ts";

/** The interests that are removed in one turn. There may be hundreds of thousands. */
const REMOVALS_PER_TURN = 500;

export class PeerInterests {
  readonly #link: ServerLink;
  readonly #mayHonour: (subject: string) => boolean;
  readonly #interests = new Map<string, { account: Account; interest: RemoteInterest<ServerLink> }>();

  /** `mayHonour` tells whether messages for a subject or pattern may be sent to the peer. */
  constructor(link: ServerLink, mayHonour: (subject: string) => boolean) {
    this.#link = link;
    this.#mayHonour = mayHonour;
  }

  get size(): number {
    return this.#interests.size;
  }

  /**
   * Adds an interest, or changes its weight. The subject must be valid. Interests of different `kind` are separate.
   * `leafCluster` is the leaf cluster that the interest comes from, if it is not the peer's own.
   */
  add(
    account: Account,
    subject: string,
    queue: string | undefined,
    weight: number,
    { kind = "", leafCluster = this.#link.leafCluster } = {},
  ): void {
    const key = kind + keyOf(account, subject, queue);
    const known = this.#interests.get(key);
    if (known !== undefined) {
      if (known.interest.weight !== weight) account.setWeight(known.interest, weight);
      return;
    }
    if (!this.#mayHonour(subject)) return;
    const isFar = this.#link.relation !== "member";
    const interest = new RemoteInterest(this.#link, subject, queue, weight, { isFar, leafCluster });
    this.#interests.set(key, { account, interest });
    account.addRemote(interest);
  }

  remove(account: Account, subject: string, queue: string | undefined, kind = ""): void {
    const key = kind + keyOf(account, subject, queue);
    const known = this.#interests.get(key);
    if (known === undefined) return;
    this.#interests.delete(key);
    account.removeRemote(known.interest);
  }

  /** Removes all interests in batches. The closed connection receives nothing meanwhile. */
  clear(clock: Clock): void {
    const rest = this.#interests.values();
    const forgetPart = () => {
      for (let i = 0; i < REMOVALS_PER_TURN; i++) {
        const next = rest.next();
        if (next.done === true) return this.#interests.clear();
        next.value.account.removeRemote(next.value.interest);
      }
      void yieldToInput(clock).then(forgetPart);
    };
    forgetPart();
  }

  *[Symbol.iterator](): IterableIterator<RemoteInterest<ServerLink>> {
    for (const { interest } of this.#interests.values()) yield interest;
  }
}

function keyOf(account: Account, subject: string, queue: string | undefined): string {
  return queue === undefined ? `${account.name} ${subject}` : `${account.name} ${subject} ${queue}`;
}
