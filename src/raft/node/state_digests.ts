/** The recent digests of this node's state, by applied index. */

/** Every node records its digest at the multiples of this index, however it batches entries. */
export const ROUND_ENTRIES = 256;
/** The number of rounds remembered, which bounds how far a follower may lag and still be compared. */
const ROUNDS_KEPT = 256;

/** The digests that a node reports: at a round index and at its applied index. Zeros mean unknown. */
export interface DigestMarks {
  readonly roundIndex: number;
  readonly roundDigest: number;
  readonly index: number;
  readonly digest: number;
  /** Only digests of the same scheme are compared. */
  readonly scheme: number;
}

/** The marks of a node without state. */
export const NO_MARKS: DigestMarks = { roundIndex: 0, roundDigest: 0, index: 0, digest: 0, scheme: 0 };

export class StateDigests {
  /** By index, ascending. */
  readonly #rounds = new Map<number, number>();
  #index = 0;
  #digest = 0;
  #round = 0;
  readonly #scheme: number;

  constructor(scheme: number) {
    this.#scheme = scheme;
  }

  /** Records the digest at the applied index `index`. A digest of 0 is unknown. */
  record(index: number, digest: number): void {
    this.#index = index;
    this.#digest = digest;
    if (index % ROUND_ENTRIES !== 0 || digest === 0) return;
    this.#round = index;
    this.#rounds.set(index, digest);
    if (this.#rounds.size > ROUNDS_KEPT) this.#rounds.delete(this.#rounds.keys().next().value!);
  }

  /** The state was replaced. */
  clear(): void {
    this.#rounds.clear();
    this.#index = this.#digest = this.#round = 0;
  }

  get marks(): DigestMarks {
    return {
      roundIndex: this.#round,
      roundDigest: this.#rounds.get(this.#round) ?? 0,
      index: this.#index,
      digest: this.#digest,
      scheme: this.#scheme,
    };
  }

  /** Compares another node's digests with this node's. The result is `unknown` if they have no index in common. */
  compare(theirs: DigestMarks): { readonly result: "equal" | "different" | "unknown"; readonly index: number } {
    const pairs = [
      { index: theirs.index, ours: this.#at(theirs.index), digest: theirs.digest },
      { index: theirs.roundIndex, ours: this.#at(theirs.roundIndex), digest: theirs.roundDigest },
    ];
    for (const { index, ours, digest } of theirs.scheme === this.#scheme ? pairs : []) {
      if (ours !== 0 && digest !== 0) return { result: ours === digest ? "equal" : "different", index };
    }
    return { result: "unknown", index: 0 };
  }

  #at(index: number): number {
    if (index === 0) return 0;
    return index === this.#index ? this.#digest : this.#rounds.get(index) ?? 0;
  }
}
