/** Builds a stream's archive incrementally: the configuration first, then the message blocks. */
import { createHash } from "node:crypto";
import type { Nanos, Sequence } from "../../protocol/units.ts";
import { beginning, ending, file } from "./container.ts";
import { HighwayHash } from "../../protocol/highway_hash.ts";
import { MessageBlock } from "./message_block.ts";

const BLOCK_BYTES = 8 * 1024 * 1024;
const encoder = new TextEncoder();

export class StreamArchive {
  readonly #stream: string;
  readonly #subject: Uint8Array;
  #blocks = 0;
  #block: MessageBlock;
  #next: Sequence | undefined;

  constructor(stream: string, subject: string) {
    this.#stream = stream;
    this.#subject = encoder.encode(subject);
    this.#block = this.#newBlock();
  }

  /** `config`: of the stream, with its name. `created`: RFC 3339. */
  begin(config: object, created: string): readonly Uint8Array[] {
    const meta = encoder.encode(JSON.stringify({ Created: created, ...config }));
    const sum = new Uint8Array(8);
    const hash = new HighwayHash(keyOf(this.#stream));
    hash.add(meta);
    hash.write(sum, 0);
    return [beginning(), file("meta.inf", meta), file("meta.sum", encoder.encode(hexOf(sum)))];
  }

  /** Sequences must ascend, and may have gaps. Returns a completed file, if there is one. */
  add(sequence: Sequence, time: Nanos, data: Uint8Array): Uint8Array | undefined {
    for (let missing = this.#next ?? sequence; missing < sequence; missing++) this.#block.addMissing(missing);
    this.#block.add(sequence, time, data);
    this.#next = sequence + 1;
    return this.#block.size < BLOCK_BYTES ? undefined : this.#finishBlock();
  }

  /** Completes and returns the current file. */
  cut(): Uint8Array | undefined {
    return this.#block.size === 0 ? undefined : this.#finishBlock();
  }

  end(): readonly Uint8Array[] {
    return [...[this.cut()].filter((last) => last !== undefined), ending()];
  }

  #finishBlock(): Uint8Array {
    const finished = file(`msgs/${this.#blocks}.blk`, this.#block.bytes);
    this.#block = this.#newBlock();
    return finished;
  }

  #newBlock(): MessageBlock {
    return new MessageBlock(this.#subject, keyOf(`${this.#stream}-${++this.#blocks}`));
  }
}

function keyOf(name: string): Uint8Array {
  return createHash("sha256").update(name).digest();
}

function hexOf(bytes: Uint8Array): string {
  return [...bytes].map((byte) => byte.toString(16).padStart(2, "0")).join("");
}
