/** Locates each entry of the log, in parallel arrays. */

const FIRST_SLOTS = 1024;

export class WalIndex {
  /** The log begins after this index and its term. */
  baseIndex = 0;
  baseTerm = 0;
  #count = 0;
  /** The number of compacted entries that still occupy slots at the front of the arrays. */
  #skip = 0;
  #segments = new Uint32Array(FIRST_SLOTS);
  #offsets = new Float64Array(FIRST_SLOTS);
  #lengths = new Uint32Array(FIRST_SLOTS);
  #terms = new Float64Array(FIRST_SLOTS);
  #kinds = new Uint8Array(FIRST_SLOTS);

  get lastIndex(): number {
    return this.baseIndex + this.#count;
  }

  get lastTerm(): number {
    return this.#count === 0 ? this.baseTerm : this.#termAt(this.#skip + this.#count - 1);
  }

  has(index: number): boolean {
    return index > this.baseIndex && index <= this.lastIndex;
  }

  /** Returns the term of an entry or of the base, or `undefined`. */
  term(index: number): number | undefined {
    if (index === this.baseIndex) return this.baseTerm;
    return this.has(index) ? this.#termAt(this.#slot(index)) : undefined;
  }

  /** V8 represents an element of a Float64Array as a double, which would spread to every field that stores it. */
  #termAt(slot: number): number {
    return Math.trunc(this.#terms[slot]!);
  }

  segment(index: number): number {
    return this.#segments[this.#slot(index)]!;
  }

  /** Where the payload begins in its segment. */
  offset(index: number): number {
    return this.#offsets[this.#slot(index)]!;
  }

  length(index: number): number {
    return this.#lengths[this.#slot(index)]!;
  }

  kind(index: number): number {
    return this.#kinds[this.#slot(index)]!;
  }

  /** Adds the entry that follows the last one. `segment`, `offset` and `length` locate its payload. */
  add(term: number, kind: number, segment: number, offset: number, length: number): void {
    const slot = this.#skip + this.#count;
    if (slot === this.#segments.length) {
      this.#grow();
      return this.add(term, kind, segment, offset, length);
    }
    this.#segments[slot] = segment;
    this.#offsets[slot] = offset;
    this.#lengths[slot] = length;
    this.#terms[slot] = term;
    this.#kinds[slot] = kind;
    this.#count++;
  }

  /** Forgets every entry above `index`. */
  truncateAfter(index: number): void {
    if (index < this.lastIndex) this.#count = Math.max(0, index - this.baseIndex);
  }

  /** Moves the base to `index`. An earlier base is ignored, because its segments are already deleted. */
  rebase(index: number, term: number): void {
    if (index < this.baseIndex) return;
    const gone = Math.min(index - this.baseIndex, this.#count);
    this.#skip += gone;
    this.#count -= gone;
    this.baseIndex = index;
    this.baseTerm = term;
    if (this.#count === 0) this.#skip = 0;
  }

  /** Forgets all entries; the log begins after (`index`, `term`). */
  restart(index: number, term: number): void {
    this.#count = 0;
    this.#skip = 0;
    this.baseIndex = index;
    this.baseTerm = term;
  }

  /** Starts the index at `index`, for a scan whose first segments were deleted. */
  startAt(index: number): void {
    this.restart(index - 1, 0);
  }

  #slot(index: number): number {
    if (!this.has(index)) {
      throw new RangeError(`entry ${index} is not in the log (${this.baseIndex}, ${this.lastIndex}]`);
    }
    return this.#skip + index - this.baseIndex - 1;
  }

  #grow(): void {
    const from = this.#skip;
    const to = this.#skip + this.#count;
    const size = this.#count > this.#segments.length / 2 ? this.#segments.length * 2 : this.#segments.length;
    this.#segments = moved(this.#segments, new Uint32Array(size), from, to);
    this.#offsets = moved(this.#offsets, new Float64Array(size), from, to);
    this.#lengths = moved(this.#lengths, new Uint32Array(size), from, to);
    this.#terms = moved(this.#terms, new Float64Array(size), from, to);
    this.#kinds = moved(this.#kinds, new Uint8Array(size), from, to);
    this.#skip = 0;
  }
}

function moved<T extends Uint32Array | Float64Array | Uint8Array>(old: T, fresh: T, from: number, to: number): T {
  fresh.set(old.subarray(from, to));
  return fresh;
}
