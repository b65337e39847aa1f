/**
 * A node's term and vote, as one atomic record. The file holds two copies, and the second is written only after the
 * first is durable, so a torn write or one corrupt copy loses nothing. The file never grows, so a full disk cannot
 * block a vote.
 *
 *     copy (256 bytes, at 0 and at 4096): 0 u32 CRC-32C of the rest   4 u32 format   8 u64 counter   16 u64 term
 *     24 u16 length of the vote's text   26 the vote: a member's id in UTF-8, empty when there is none
 */
import { FileFailed, type Files, type OpenFile } from "../../ports/files.ts";
import { replaceFile } from "../../ports/whole_file.ts";
import { crc32c } from "../wire/mod.ts";

export interface SavedVote {
  readonly term: number;
  /** The node that this one voted for in `term`, or empty. */
  readonly vote: string;
}

const COPY_BYTES = 256;
const SECOND_COPY_AT = 4096;
const FORMAT = 1;

export class HardStateFile {
  readonly #file: OpenFile;
  /** One copy was unreadable and has been restored from the other. */
  readonly wasRepaired: boolean;
  #counter = 0;
  #state: SavedVote = { term: 0, vote: "" };

  /** Opens or creates the file. Throws FileFailed, also if both copies are corrupt. */
  constructor(files: Files, path: string) {
    if (!files.exists(path)) create(files, path);
    this.#file = files.open(path, { mode: "existing" });
    try {
      this.wasRepaired = this.#recover(path);
    } catch (cause) {
      this.#file.close();
      throw cause;
    }
  }

  get state(): SavedVote {
    return this.#state;
  }

  /** Saves the state durably. Throws FileFailed, after which the disk holds either the old or the new state. */
  save(state: SavedVote): void {
    if (state.term === this.#state.term && state.vote === this.#state.vote) return;
    this.#counter++;
    const bytes = encode(this.#counter, state);
    this.#file.writeAt(bytes, 0);
    this.#file.syncNow();
    this.#file.writeAt(bytes, SECOND_COPY_AT);
    this.#file.syncNow();
    this.#state = state;
  }

  close(): void {
    this.#file.close();
  }

  /** Returns whether a copy was corrupt. */
  #recover(path: string): boolean {
    const first = decode(this.#read(0));
    const second = decode(this.#read(SECOND_COPY_AT));
    const newest = first === undefined || (second !== undefined && second.counter > first.counter) ? second : first;
    if (newest === undefined) {
      throw new FileFailed("other", path, `term and vote cannot be read: both copies in ${path} are corrupt`);
    }
    this.#counter = newest.counter;
    this.#state = { term: newest.term, vote: newest.vote };
    if (first?.counter !== second?.counter) this.#rewrite();
    return first === undefined || second === undefined;
  }

  #rewrite(): void {
    const bytes = encode(this.#counter, this.#state);
    const isFirstCorrupt = decode(this.#read(0))?.counter !== this.#counter;
    for (const at of isFirstCorrupt ? [0, SECOND_COPY_AT] : [SECOND_COPY_AT, 0]) {
      this.#file.writeAt(bytes, at);
      this.#file.syncNow();
    }
  }

  #read(at: number): Uint8Array {
    const bytes = new Uint8Array(COPY_BYTES);
    return bytes.subarray(0, this.#file.readAt(bytes, at));
  }
}

/** The file is created atomically, so that a partial file is never mistaken for a lost vote. */
function create(files: Files, path: string): void {
  const bytes = encode(0, { term: 0, vote: "" });
  replaceFile(files, path, (file) => {
    file.writeAt(bytes, 0);
    file.writeAt(bytes, SECOND_COPY_AT);
  });
}

function encode(counter: number, state: SavedVote): Uint8Array {
  const bytes = new Uint8Array(COPY_BYTES);
  const view = new DataView(bytes.buffer);
  const vote = new TextEncoder().encode(state.vote);
  if (vote.length > COPY_BYTES - 26) throw new RangeError(`member id of ${vote.length} bytes is too long`);
  view.setUint32(4, FORMAT, true);
  view.setBigUint64(8, BigInt(counter), true);
  view.setBigUint64(16, BigInt(state.term), true);
  view.setUint16(24, vote.length, true);
  bytes.set(vote, 26);
  view.setUint32(0, crc32c(bytes, 4), true);
  return bytes;
}

function decode(bytes: Uint8Array): { counter: number; term: number; vote: string } | undefined {
  if (bytes.length < COPY_BYTES) return undefined;
  const view = new DataView(bytes.buffer, bytes.byteOffset);
  if (view.getUint32(0, true) !== crc32c(bytes, 4) || view.getUint32(4, true) !== FORMAT) return undefined;
  const length = Math.min(view.getUint16(24, true), COPY_BYTES - 26);
  return {
    counter: Number(view.getBigUint64(8, true)),
    term: Number(view.getBigUint64(16, true)),
    vote: new TextDecoder().decode(bytes.subarray(26, 26 + length)),
  };
}
