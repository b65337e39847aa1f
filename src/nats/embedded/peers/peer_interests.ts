/** The interest that another server has announced. */
import type { ByteText } from "../../../protocol/bytes/byte_text.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Account, ServerLink } from "../delivery/mod.ts";
import { RemoteInterest } from "../subjects/mod.ts";
import { yieldToInput } from "../../../ports/time_slices.ts";

/** The interests that are removed in one turn. There may be hundreds of thousands. */
const REMOVALS_PER_TURN = 500;

export class PeerInterests {
  readonly #link: ServerLink;
  readonly #mayHonour: (subject: ByteText) => boolean;
  readonly #interests = new Map<Account, Map<string, RemoteInterest<ServerLink>>>();
  #size = 0;

  /** `mayHonour` tells whether messages for a subject or pattern may be sent to the peer. */
  constructor(link: ServerLink, mayHonour: (subject: ByteText) => boolean) {
    this.#link = link;
    this.#mayHonour = mayHonour;
  }

  get size(): number {
    return this.#size;
  }

  /**
   * Adds an interest, or changes its weight. The subject must be valid. Interests of different `kind` are separate.
   * `leafCluster` is the leaf cluster that the interest comes from, if it is not the peer's own.
   */
  add(
    account: Account,
    subject: ByteText,
    queue: ByteText | undefined,
    weight: number,
    { kind = "", leafCluster = this.#link.leafCluster } = {},
  ): void {
    const key = keyOf(subject, queue, kind);
    let own = this.#interests.get(account);
    const known = own?.get(key);
    if (known !== undefined) {
      if (known.weight !== weight) account.setWeight(known, weight);
      return;
    }
    if (!this.#mayHonour(subject)) return;
    const isFar = this.#link.relation !== "member";
    const interest = new RemoteInterest(this.#link, subject, queue, weight, { isFar, leafCluster });
    if (own === undefined) this.#interests.set(account, own = new Map());
    own.set(key, interest);
    this.#size++;
    account.addRemote(interest);
  }

  has(account: Account, subject: ByteText, queue: ByteText | undefined): boolean {
    return this.#interests.get(account)?.has(keyOf(subject, queue, "")) === true;
  }

  remove(account: Account, subject: ByteText, queue: ByteText | undefined, kind = ""): void {
    const key = keyOf(subject, queue, kind);
    const own = this.#interests.get(account);
    const known = own?.get(key);
    if (known === undefined) return;
    own!.delete(key);
    if (own!.size === 0) this.#interests.delete(account);
    this.#size--;
    account.removeRemote(known);
  }

  /** Removes all interests in batches. The closed connection receives nothing meanwhile. */
  clear(clock: Clock): void {
    const rest = this.#interests.entries().flatMap(([account, own]) => own.values().map((each) => ({ account, each })));
    const forgetPart = () => {
      for (let i = 0; i < REMOVALS_PER_TURN; i++) {
        const next = rest.next();
        if (next.done === true) {
          this.#size = 0;
          return this.#interests.clear();
        }
        next.value.account.removeRemote(next.value.each);
      }
      void yieldToInput(clock).then(forgetPart);
    };
    forgetPart();
  }

  *[Symbol.iterator](): IterableIterator<RemoteInterest<ServerLink>> {
    for (const own of this.#interests.values()) yield* own.values();
  }
}

/** Most interests need no key of their own, which saves memory. Subjects and queue names have no spaces. */
function keyOf(subject: ByteText, queue: ByteText | undefined, kind: string): string {
  return queue === undefined && kind === "" ? subject : `${subject} ${queue ?? ""} ${kind}`;
}
